package connector

import (
	"context"
	"database/sql"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// A barrier counts only if it goes through the server that has the write:
//
//	1: a standby is promoted, and the old primary lives on. 2: W writes on a new connection. 3: the barrier uses its old connection, and the
//	follower confirms it from the old primary. 4: W reads the old row.
//
// So each connection asks for its server before the program uses it. After a commit, that query could be cancelled, and close the connection.

// servers has what a connector knows about the servers of its connections.
type servers struct {
	pooled  bool        // see takesFromPool
	caching atomic.Bool // a connection has needed its session, so the next one probably will

	mu    sync.Mutex
	known map[weak.Pointer[byte]]server // of pgx's pool, which hands out the same connections again and again
}

type server struct {
	name   string // see sqldeps.Server
	doubts uint64 // at the time of the query
}

const maxKnownConns = 4096

// unknownServer is the name of no server. So no barrier confirms the connection's writes, and the next one that gets through makes it ask again.
const unknownServer = "unknown"

// identify makes sure that the connection knows its server. It fails only if the connection is lost.
func (c *conn) identify(ctx context.Context) error {
	all := &c.connector.servers
	doubts := c.connector.barriers.Misdirected() // a pooler may have replaced the server since
	var physical weak.Pointer[byte]
	if all.pooled {
		physical = c.physical()
		c.server = all.get(physical)
	}
	if c.server.name != "" && c.server.doubts == doubts {
		return nil
	}
	began := time.Now()
	withSession := all.caching.Load() && !all.pooled && !c.hooked
	name, err := c.askForServer(ctx, withSession)
	if withSession && sqldeps.IsRejection(err) {
		name, err = c.askForServer(ctx, false)
	}
	if sqldeps.IsRejection(err) {
		c.connector.tracked.WarnOfRejection("server", err)
		name, err = unknownServer, nil
		c.noteScanning(ctx)
	}
	c.connector.hooks.Payback.Miss(time.Since(began))
	c.connector.hooks.Payback.Statement()
	if err != nil {
		return err
	}
	c.server = server{name, doubts}
	all.put(physical, c.server)
	return nil
}

// askForServer may also read the session, so that a hit on a new connection needs no further question.
func (c *conn) askForServer(ctx context.Context, withSession bool) (string, error) {
	var name sql.NullString
	list := sqldeps.Server
	into := []any{&name}
	var question *sessionQuestion
	if withSession {
		question = c.newSessionQuestion(c.connector.tracked.Settings())
		list += ", " + question.list
		into = append(into, question.into...)
	}
	// Like a barrier, the query calls set_config. So a proxy sends both to the primary.
	rows, err := c.use().QueryContext(ctx, "SELECT "+list+" FROM set_config('synchronous_commit', 'local', true)", c.unprepared())
	if err != nil {
		return "", err
	}
	c.connector.scansColumns.Store(scansColumns(rows))
	if err := readRows(rows, into, nil); err != nil {
		return "", err
	}
	if question != nil {
		c.takeAnswer(question)
	}
	return name.String, nil
}

// noteScanning finds out what askForServer would have seen of the driver's rows.
func (c *conn) noteScanning(ctx context.Context) {
	if rows, err := c.use().QueryContext(ctx, "SELECT 1", c.unprepared()); err == nil {
		c.connector.scansColumns.Store(scansColumns(rows))
		_ = rows.Close() // the program's statement will meet that error too
	}
}

func (all *servers) get(physical weak.Pointer[byte]) server {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.known[physical]
}

func (all *servers) put(physical weak.Pointer[byte], s server) {
	if physical.Value() == nil {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.known == nil || len(all.known) == maxKnownConns {
		all.known = make(map[weak.Pointer[byte]]server)
	}
	all.known[physical] = s
}
