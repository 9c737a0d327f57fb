package database

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/internal/redact"
)

// ParsePostgres returns the configuration of a DSN. Its errors do not contain the password.
func ParsePostgres(dsn string) (*pgx.ConnConfig, error) {
	cfg, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, parseError(dsn)
	}
	isSocket := strings.HasPrefix(cfg.Host, "/")
	if !isSocket && redact.CheckAddress(cfg.Host) != nil { // the host has the part of a password after its "@"
		return nil, parseError(dsn)
	}
	if cfg.ChannelBinding == "require" && cfg.TLSConfig == nil { // pgx would fail only at the login
		return nil, errors.New("channel_binding=require needs TLS, such as sslmode=require")
	}
	return cfg, nil
}

// parseError returns the error of a DSN whose password is hidden, because pgx may quote a part of a malformed one.
func parseError(dsn string) error {
	hidden := redact.Text(dsn)
	if hasLogin.MatchString(hidden) {
		hidden = redact.Address(hidden)
	}
	_, err := pgx.ParseConfig(hidden)
	return cmp.Or(err, errors.New("cannot parse the DSN: quote its password, or percent-encode the special characters in a URL"))
}

// hasLogin matches a URL with a login, and the DSN of another driver.
var hasLogin = regexp.MustCompile(`^[^\s=]*:.*@`)
