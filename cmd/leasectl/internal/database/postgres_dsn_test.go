package database

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChannelBinding(t *testing.T) {
	for query, want := range map[string]string{
		"":                                       "prefer",
		"channel_binding=prefer":                 "prefer",
		"channel_binding=disable":                "disable",
		"channel_binding=require":                "require",
		"channel_binding=require&sslmode=prefer": "require",
	} {
		cfg, err := ParsePostgres("postgres://u:secret@one.example,two.example/shop?application_name=x&" + query)
		require.NoError(t, err, query)
		require.Equal(t, map[string]string{"application_name": "x"}, cfg.RuntimeParams, query)
		require.Equal(t, want, cfg.ChannelBinding, query)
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
		"host=host password = 'my secret' sslmode=wrong",
		`host=host port=x password=my\ secret`,
		"host=host password=my secret",
		"host=host password=my own secret port=x",
		"host=host password=my&secret port=x",
		`host=host password="my secret" port=x`,
		"postgres://u:a@secret@host/shop",
		"postgres://u:secret/ secret@host/shop",
		"postgres://u:a@secret@host:port/shop",
		"postgres://u:12/secret@host/shop",
		"postgresql://u:/secret@host/shop",
		"postgres://u:a@b/secret@host/shop",
		"postgres://u@server:12/secret@host/shop",
		"u:secret@tcp(host)/shop",
	} {
		_, err := ParsePostgres(dsn)
		require.Error(t, err, dsn)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestAHiddenPasswordLeavesTheRealMistake(t *testing.T) {
	for _, dsn := range []string{
		"postgres://u@host:1/shop?password=x&sslmode=wrong",
		"postgres://u:x@host:1/shop?application_name=a@b&sslmode=wrong",
		"host=host user=u@server password=x sslmode=wrong",
	} {
		_, err := ParsePostgres(dsn)
		require.ErrorContains(t, err, "sslmode is invalid")
	}
}

func TestTheNameOfADatabaseMayLookLikeTheRestOfAURL(t *testing.T) {
	for _, dsn := range []string{
		"host=host dbname=a@b/c",
		"postgres://u@host:1/a%40b%2Fc",
		"postgres://u:x@host:1/a%40b%2Fc",
		"postgres://u:x@host:1/a@b%2Fc?application_name=a/b",
		"postgres://u:x@host:1/?dbname=a@b/c",
		"postgres://u:x@host:1?application_name=a/b&dbname=a@b/c",
		"postgres://u@host/a@b/c",
	} {
		cfg, err := ParsePostgres(dsn)
		require.NoError(t, err, dsn)
		require.Equal(t, "a@b/c", cfg.Database, dsn)
	}
}
