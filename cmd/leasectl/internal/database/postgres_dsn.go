package database

import (
	"errors"
	"regexp"

	"github.com/jackc/pgx/v5"
)

var password = regexp.MustCompile(`password=[^&\s]*`)

// ParsePostgres returns the configuration of a DSN. Its errors do not contain the password.
func ParsePostgres(dsn string) (*pgx.ConnConfig, error) {
	cfg, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, errors.New(password.ReplaceAllString(err.Error(), "password=xxxxx"))
	}
	if cfg.ChannelBinding == "require" && cfg.TLSConfig == nil { // pgx would fail only at the login
		return nil, errors.New("channel_binding=require needs TLS, such as sslmode=require")
	}
	return cfg, nil
}
