package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Database is a follow.Database.
type Database struct {
	*follow.Mapping
	Config *pgx.ConnConfig
	// MaxKeptLog is how many bytes of the database's log the slot may keep; 0 for a default that suits the server.
	MaxKeptLog int64

	current atomic.Pointer[session] // the newest one, for the watchdog
	pinned  map[string][2]string    // see pinNames
}

var refuse = follow.Refuse

func distinct[T cmp.Ordered](list []T) []T {
	slices.Sort(list)
	return slices.Compact(list)
}

// describe returns the mapping as the cluster stores it. The identity is the same after a failover, and differs for a restored dump.
func (d *Database) describe(ctx context.Context, conn *pgx.Conn, flushing []string) (api.Mapping, error) {
	var identity string
	err := conn.QueryRow(ctx, "SELECT "+sqldeps.Identity).Scan(&identity)
	return d.Describe(identity, flushing), err
}

const (
	applicationName = "leasecache_follower"
	queryTimeout    = follow.QueryTimeout
	leastVersion    = 14

	publicationPrefix = "leasecache"
	slotPrefix        = "leasecache_"
)

// Publication returns the name of the namespace's publication. It needs no quotes.
func (d *Database) Publication() string {
	if d.Namespace == "" {
		return publicationPrefix
	}
	word := regexp.MustCompile(`[^a-z0-9]`).ReplaceAllString(strings.ToLower(d.Namespace), "")
	return fmt.Sprintf("%s_%s_%08x", publicationPrefix, word, crc32.ChecksumIEEE([]byte(d.Namespace)))
}

func (d *Database) config() *pgx.ConnConfig {
	c := d.Config.Copy()
	c.ConnectTimeout, c.DefaultQueryExecMode = cmp.Or(c.ConnectTimeout, 5*time.Second), pgx.QueryExecModeCacheStatement
	c.StatementCacheCapacity = 16
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], applicationName)
	c.RuntimeParams["client_encoding"] = "UTF8"
	delete(c.RuntimeParams, "replication")
	return c
}

// connect opens an ordinary connection to the primary.
func (d *Database) connect(ctx context.Context) (*pgx.Conn, error) {
	conn, _, err := d.connectAndName(ctx)
	return conn, err
}

// connectAndName connects to the database. It also returns when the server has started, which tells a primary from its successor.
func (d *Database) connectAndName(ctx context.Context) (_ *pgx.Conn, server string, _ error) {
	conn, err := pgx.ConnectConfig(ctx, d.config())
	switch {
	case hasCode(err, "22", "28", "3D", "42"):
		return nil, "", refuse("the database rejects the login: check --postgres (%w)", err)
	case isUntrusted(err):
		return nil, "", refuse("cannot trust the database: check the host and sslrootcert in --postgres (%w)", err)
	case err != nil && len(d.Config.Fallbacks) == 0 && strings.Contains(err.Error(), "server refused TLS"): // the driver has no type for it
		return nil, "", refuse("the database has no TLS: check sslmode in --postgres (%w)", err)
	case err != nil:
		return nil, "", fmt.Errorf("the database cannot be reached: check --postgres, and that it is running (%w)", err)
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var pid uint32
	var standby bool
	err = conn.QueryRow(ctx, "SELECT pg_backend_pid(), pg_is_in_recovery(), pg_postmaster_start_time()::text", pgx.QueryExecModeExec).Scan(&pid, &standby, &server)
	if err == nil && pid != conn.PgConn().PID() {
		err = d.refusePooler(ctx)
	}
	switch {
	case err != nil:
	case standby:
		err = refuse("--postgres leads to a standby: give the address of the primary")
	case majorVersion(conn) < leastVersion:
		err = refuse("the server is PostgreSQL %d: following needs %d or newer", majorVersion(conn), leastVersion)
	default:
		_, err = conn.Exec(ctx, "SET default_transaction_isolation = 'read committed'; SET idle_session_timeout = 0; SET jit = off; SET quote_all_identifiers = off; SET lock_timeout = '2s'")
	}
	if err != nil {
		hangUp(conn.PgConn())
		return nil, "", err
	}
	return conn, server, nil
}

// isUntrusted reports whether the server's certificate was rejected. With sslmode=verify-ca, the driver checks that itself.
func isUntrusted(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.HostnameError)) ||
		errors.As(err, new(x509.UnknownAuthorityError))
}

func majorVersion(conn *pgx.Conn) (major int) {
	_, _ = fmt.Sscanf(conn.PgConn().ParameterStatus("server_version"), "%d", &major) // 0 is refused
	return major
}

// hangUp closes a connection. It also waits until the driver has cancelled an interrupted statement.
func hangUp(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // nothing is lost
	select {
	case <-conn.CleanupDone():
	case <-ctx.Done():
	}
}

// hasCode reports whether the SQLSTATE of an error has one of the prefixes.
func hasCode(err error, prefixes ...string) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(e.Code, p) })
}

const (
	codeNoRight            = "42501"
	codeTooManyConnections = "53300"
	codeLockTimeout        = "55P03"
	codeDeadlock           = "40P01"
	codeCanceled           = "57014"
)

var standbyName = regexp.MustCompile(`"[^"]*"|[^\s,()]+`)

// checkSettings returns an error if the server cannot be followed, or if it takes the follower for a synchronous standby. The follower
// would confirm no commit even then (see stream.confirm), but it could get in the way of a real standby.
func checkSettings(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var level, standbys, own string
	const query = "SELECT current_setting('wal_level'), current_setting('synchronous_standby_names'), current_setting('application_name')"
	if err := conn.QueryRow(ctx, query).Scan(&level, &standbys, &own); err != nil {
		return err
	}
	if level != "logical" {
		return refuse("wal_level is %s: run `ALTER SYSTEM SET wal_level = logical`, and restart PostgreSQL", level)
	}
	for _, name := range standbyName.FindAllString(standbys, -1) {
		name = strings.Trim(name, `"`)
		if name == "*" || strings.EqualFold(name, own) {
			return refuse("synchronous_standby_names = '%s' matches the follower, so commits would wait for it: list only your standbys there, by name", standbys)
		}
	}
	return nil
}

// sqlSession is a connection for package sqldeps.
type sqlSession struct{ conn *pgx.Conn }

func (s sqlSession) Exec(ctx context.Context, text string) error {
	_, err := s.conn.Exec(ctx, text)
	return err
}

// Query keeps no prepared statement, so it also works through a pooler.
func (s sqlSession) Query(ctx context.Context, text string, args, into []any, each func()) error {
	rows, _ := s.conn.Query(ctx, text, append([]any{pgx.QueryExecModeExec}, args...)...) // rows has the error
	_, err := pgx.ForEachRow(rows, into, func() error {
		if each != nil {
			each()
		}
		return nil
	})
	return err
}
