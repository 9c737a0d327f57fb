package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	gomysql "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/server/admin/api"
)

// session is a follow.Stream.
type session struct {
	*Database
	follower *follow.Follower
	end      context.CancelCauseFunc
	flavor   flavor
	serverID uint32 // random, because the server ends the stream of another replica with the same one
	slot     int
	id       string // of the installation
	resets   string // see conn.resets

	conn  *conn // for AwaitVisible
	heart *conn

	log     *replication.BinlogSyncer
	events  *replication.BinlogStreamer // only for the error that ends them
	socket  atomic.Pointer[net.Conn]
	decoder *decoder

	newFile    atomic.Bool   // the decoder has come to one since AwaitVisible has last checked the log
	statements atomic.Uint64 // that the decoder has seen, and that may have changed tables
	catalog    atomic.Pointer[catalog]
	readAfter  uint64 // so many of them, the heart has read the catalog
}

// maxSilence ends a connection that the network has lost. The server sends something every second.
const maxSilence = time.Minute

// Open implements follow.Database.
func (d *Database) Open(ctx context.Context, f *follow.Follower, end context.CancelCauseFunc) (_ follow.Stream, m api.Mapping, err error) {
	if err := d.checkMapping(); err != nil {
		return nil, m, err
	}
	s := &session{Database: d, follower: f, end: end, flavor: byGTID{}, serverID: 1<<31 + rand.Uint32N(1<<31), slot: 1 + rand.IntN(slots)}
	if s.conn, err = d.connect(ctx); err != nil {
		return nil, m, err
	}
	if s.conn.mariaDB {
		s.flavor = byPosition{}
	}
	ctx, cancel := context.WithTimeout(ctx, follow.QueryTimeout)
	defer cancel()
	if err = s.conn.checkServer(ctx); err == nil {
		s.id, err = d.identity(ctx, s.conn)
	}
	if err == nil && s.id == "" {
		err = errNotInstalled
	}
	if err == nil {
		s.resets, err = s.conn.resets(ctx)
	}
	if err == nil { // an idle follower asks nothing on this connection
		_, err = s.conn.ExecContext(ctx, "SET SESSION wait_timeout = 31536000")
	}
	if err != nil {
		s.conn.close()
		return nil, m, err
	}
	return s, d.describe(s.conn, s.id), nil
}

var errNotInstalled = refuse("the table " + heartbeatTable + " lacks this namespace: run `leasectl follow install` with this mapping and database")

func (s *session) String() string { return fmt.Sprintf("the binary log, as server %d", s.serverID) }

func (s *session) Close() {
	if s.log != nil {
		s.decoder.stop()
		s.hangUp()
		s.log.Close()
	}
	s.conn.close()
	if s.heart != nil {
		s.heart.close()
	}
}

func (s *session) hangUp() {
	if socket := s.socket.Load(); socket != nil {
		_ = (*socket).Close() // it may be closed
	}
}

// Start reads the catalog after it has fixed the beginning, so that the stream has each change that the catalog lacks.
func (s *session) Start(ctx context.Context) error {
	s.decoder = newDecoder(ctx, s)
	ctx, cancel := context.WithTimeout(ctx, follow.QueryTimeout)
	defer cancel()
	config, err := s.replicaConfig(ctx)
	if err != nil {
		return err
	}
	s.log = replication.NewBinlogSyncer(config)
	stop := context.AfterFunc(ctx, s.hangUp)
	s.events, err = s.flavor.start(ctx, s.conn, s.log)
	stop()
	if err != nil {
		return s.explain(err)
	}
	c, err := s.readCatalog(ctx, s.conn.schema())
	s.catalog.Store(c)
	return err
}

func (s *session) replicaConfig(ctx context.Context) (replication.BinlogSyncerConfig, error) {
	config := replication.BinlogSyncerConfig{
		ServerID: s.serverID, Flavor: s.flavor.name(), Localhost: "leasecache_follower",
		Host: s.Config.Addr, User: s.Config.User, Password: s.Config.Passwd, Dialer: s.dialOnce,
		HeartbeatPeriod: time.Second, ReadTimeout: maxSilence, DisableRetrySync: true, VerifyChecksum: true, DiscardGTIDSet: true,
		TimestampStringLocation: time.UTC, Logger: slog.New(slog.DiscardHandler),
		EventCacheCount: 1, SynchronousEventHandler: s.decoder, RowsEventDecodeFunc: s.decoder.decodeRows,
		Option: func(c *client.Conn) error { // the server drops a frozen follower, which would keep a file of the log from being purged
			_, err := c.Execute("SET SESSION net_write_timeout = " + strconv.Itoa(int(maxSilence.Seconds())))
			return err
		},
	}
	is, err := s.conn.values(ctx, "SHOW SESSION STATUS LIKE 'Ssl_cipher'")
	if is["ssl_cipher"] != "" || !s.Config.AllowFallbackToPlaintext {
		config.TLSConfig = s.Config.TLS
	}
	return config, err
}

// dialOnce keeps the library from opening a second connection to KILL the first. After a restart of the server, that id is somebody else's.
func (s *session) dialOnce(ctx context.Context, _, _ string) (net.Conn, error) {
	if s.socket.Load() != nil {
		return nil, net.ErrClosed
	}
	socket, err := new(net.Dialer).DialContext(ctx, s.Config.Net, s.Config.Addr)
	if err == nil {
		s.socket.Store(&socket)
	}
	return socket, err
}

// explain adds the likely cause to an error of the replication connection.
func (s *session) explain(err error) error {
	if e, ok := errors.AsType[*gomysql.MyError](err); ok && (e.Code == codeNoRight || e.Code == codeLogin) { // the login itself has worked before
		return s.conn.needsGrant(err)
	}
	return fmt.Errorf("the stream of changes has ended: %w", err)
}

func (s *session) Receive(ctx context.Context, changes *follow.Changes) error {
	s.decoder.begin(changes)
	_, err := s.events.GetEvent(ctx)
	return s.explain(err)
}

// AwaitVisible waits until new snapshots show the commits. It also keeps a heartbeat from counting if the stream has skipped commits
// before it. Another follower would rely on its proof.
func (s *session) AwaitVisible(ctx context.Context, commits []follow.Commit) error {
	if s.newFile.Swap(false) {
		if err := s.checkSameLog(ctx, s.conn); err != nil {
			return err
		}
	}
	if len(commits) == 0 {
		return nil
	}
	defer time.AfterFunc(2*time.Second, func() {
		s.follower.Log.Info("waiting for a logged commit to become visible: it may wait for a replica, or be a prepared XA transaction")
	}).Stop()
	for began := time.Now(); ; {
		limited, cancel := context.WithTimeout(ctx, follow.QueryTimeout)
		visible, err := s.flavor.shows(limited, s.conn, commits)
		cancel()
		if visible || err != nil {
			return err
		}
		if err := nap.Sleep(ctx, min(time.Since(began)/4, 100*time.Millisecond)); err != nil {
			return err
		}
	}
}

func (s *session) Reconnect(ctx context.Context) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, follow.QueryTimeout)
	defer cancel()
	if err = c.checkServer(ctx); err == nil {
		err = s.checkSameLog(ctx, c)
	}
	if err != nil {
		c.close()
		return err
	}
	if s.heart != nil {
		s.heart.close()
	}
	s.heart = c
	return nil
}

// checkSameLog ends the session unless a connection leads to the log that the stream has begun in. The server does not end a stream whose log is reset:
//
//	1 The stream lags in file 1. 2 W commits in file 2. 3 RESET MASTER. 4 The log gets a new file 2, and the stream goes on there.
//
// Without a new file, the stream just stays silent.
func (s *session) checkSameLog(ctx context.Context, c *conn) error {
	ctx, cancel := context.WithTimeout(ctx, follow.QueryTimeout)
	defer cancel()
	resets, err := c.resets(ctx)
	switch {
	case err != nil:
		return err
	case c.server != s.conn.server:
		err = errors.New("--mysql now leads to another server")
	case resets != s.resets:
		err = errors.New("the server has run a RESET statement, so its log may have lost commits")
	default:
		return nil
	}
	s.end(err)
	return err
}

// AwaitOlder returns when all commits that precede the stream are visible to readers. On MariaDB it commits a write of its own, because
// commits become visible in the order of the log. MySQL needs no wait, because its stream begins exactly behind the visible commits.
func (s *session) AwaitOlder(ctx context.Context) error {
	if !s.heart.mariaDB {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, follow.QueryTimeout)
	defer cancel()
	return s.Emit(ctx, strconv.FormatUint(rand.Uint64(), 10))
}

// Inspect reads the catalog again after a statement. The decoder takes it when this heartbeat arrives.
func (s *session) Inspect(ctx context.Context, b *follow.Beat) error {
	if n := s.statements.Load(); n != s.readAfter {
		c, err := s.readCatalog(ctx, s.heart.schema())
		if err != nil {
			return err
		}
		for _, warning := range c.warnings {
			if !slices.Contains(s.catalog.Load().warnings, warning) {
				s.follower.Log.Warn("a table has changed, so more changes flush", "detail", warning)
			}
		}
		s.catalog.Store(c)
		s.readAfter = n
	}
	b.Catalog = strconv.FormatUint(s.readAfter, 10)
	return nil
}

// Emit writes nothing on a server that has become a replica, even as a user who may. That would break its replication.
func (s *session) Emit(ctx context.Context, nonce string) error {
	update := "UPDATE " + heartbeatTable + " SET nonce = ? WHERE namespace = " + s.namespace() +
		" AND slot = ? AND concat(@@global.read_only) IN ('0', 'OFF') AND @@session.sql_log_bin"
	result, err := s.heart.ExecContext(ctx, update, nonce, s.slot)
	switch {
	case hasCode(err, codeLockTimeout):
		return fmt.Errorf("%w: if a dump has locked it, run mysqldump or mariadb-dump with --single-transaction", follow.ErrLocked)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("a heartbeat has not committed within %v; the server may be waiting for a semi-synchronous replica", follow.QueryTimeout)
	case lacksRight(err):
		return refuse("the user may not send heartbeats: run `GRANT UPDATE ON %s.%s TO %s` (%w)", quote(s.Config.DBName), heartbeatTable, s.heart.user, err)
	case hasCode(err, codeNoTable):
		return errNotInstalled
	case err != nil:
		return err
	}
	if n, _ := result.RowsAffected(); n == 0 {
		return errors.New("the mapping was uninstalled, or the server is now read-only or does not log this user's writes")
	}
	return nil
}
