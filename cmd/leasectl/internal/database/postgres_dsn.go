package database

import (
	"crypto/tls"
	"errors"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

var password = regexp.MustCompile(`password=[^&\s]*`)

// ParsePostgres returns the configuration of a DSN. Its errors do not contain the password. It accepts what pgx accepts since 5.9. The
// module requires an older pgx, because programs that use the client would otherwise get the newer one too.
//
// With channel_binding=require, the server must have a certificate for its name. This prevents the same attack as a channel
// binding, which the driver does not have: a server in between that forwards the login.
func ParsePostgres(dsn string) (*pgx.ConnConfig, error) {
	cfg, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, errors.New(password.ReplaceAllString(err.Error(), "password=xxxxx"))
	}
	binding := cfg.RuntimeParams["channel_binding"]
	delete(cfg.RuntimeParams, "channel_binding") // the server does not know it
	if binding != "require" {
		return cfg, nil
	}
	if cfg.TLSConfig == nil {
		return nil, errors.New("channel_binding=require needs TLS, such as sslmode=require")
	}
	verifyHost(cfg.TLSConfig, cfg.Host)
	cfg.Fallbacks = slices.DeleteFunc(cfg.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil })
	for _, f := range cfg.Fallbacks {
		verifyHost(f.TLSConfig, f.Host)
	}
	return cfg, nil
}

func verifyHost(c *tls.Config, host string) {
	c.InsecureSkipVerify, c.VerifyPeerCertificate, c.ServerName = false, nil, host
}
