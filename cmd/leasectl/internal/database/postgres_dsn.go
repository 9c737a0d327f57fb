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
	// The part of a password after an "@" or a "/" lands in the host or the database, which later errors would show.
	isSocket := strings.HasPrefix(cfg.Host, "/")
	isInHost := !isSocket && redact.CheckAddress(cfg.Host) != nil
	if isInHost || loginInPath.MatchString(dsn) {
		return nil, parseError(dsn)
	}
	if cfg.ChannelBinding == "require" && cfg.TLSConfig == nil { // pgx would fail only at the login
		return nil, errors.New("channel_binding=require needs TLS, such as sslmode=require")
	}
	return cfg, nil
}

// parseError returns the error of a DSN whose password is hidden, because pgx may quote a part of a malformed one.
func parseError(dsn string) error {
	address := query.Split(dsn, 2)[0]
	rest := dsn[len(address):]
	if hasLogin.MatchString(address) {
		address = redact.Address(address)
	}
	hidden := redact.Text(address) + redact.Text(rest)
	_, err := pgx.ParseConfig(wordsAfterPassword.ReplaceAllString(hidden, "$1$2"))
	return cmp.Or(err, errors.New("cannot parse the DSN: write each setting as keyword=value and quote the password, or percent-encode the special characters in a URL"))
}

var (
	query    = regexp.MustCompile(`\?\w+=`)
	hasLogin = regexp.MustCompile(`^[^\s=]*:.*@`) // a URL with a login, or the DSN of another driver

	// The rest of a password that has spaces and no quotes.
	wordsAfterPassword = regexp.MustCompile(`(?is)(password\s*=\s*xxxxx)(?:\s.*?)??(\s\w+\s*=|$)`)

	// As in postgres://user:pass/word@host/name. It matches the text as written, so a percent-encoded name may be anything.
	loginInPath = regexp.MustCompile(`^\w+://[^/?]*:[^/?]*/[^?]*@[^?]*/`)
)
