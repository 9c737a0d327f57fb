package database

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChannelBinding(t *testing.T) {
	for query, verified := range map[string]bool{
		"":                                       false,
		"channel_binding=prefer":                 false,
		"channel_binding=disable":                false,
		"channel_binding=require":                true,
		"channel_binding=require&sslmode=prefer": true,
	} {
		cfg, err := ParsePostgres("postgres://u:secret@one.example,two.example/shop?application_name=x&" + query)
		require.NoError(t, err, query)
		require.Equal(t, map[string]string{"application_name": "x"}, cfg.RuntimeParams, query)
		require.Equal(t, !verified, cfg.TLSConfig.InsecureSkipVerify, query)
		require.NotEmpty(t, cfg.Fallbacks, query)
		if verified {
			require.Equal(t, "one.example", cfg.TLSConfig.ServerName)
			for _, f := range cfg.Fallbacks {
				require.False(t, f.TLSConfig.InsecureSkipVerify)
				require.Equal(t, f.Host, f.TLSConfig.ServerName)
			}
		}
	}
	_, err := ParsePostgres("postgres://u:secret@one.example/shop?sslmode=disable&channel_binding=require")
	require.ErrorContains(t, err, "TLS")
}

func TestErrorsWithoutPassword(t *testing.T) {
	for _, dsn := range []string{
		"postgres://u:secret@host/shop?sslmode=wrong",
		"postgres://u@host/shop?password=secret&sslmode=wrong",
		"postgres://u:secret@host:port/shop",
		"host=host password=secret sslmode=wrong",
	} {
		_, err := ParsePostgres(dsn)
		require.Error(t, err, dsn)
		require.NotContains(t, err.Error(), "secret")
	}
}
