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
	caching atomic.Bool // a connection has needed its session, so the next one probably will

	mu    sync.Mutex
	known map[weak.Pointer[byte]]server // see OwnPools.Shared
}

type server struct {
	name   string // see sqldeps.Server
	doubts uint64 // at the time of the query
}

const maxKnownConns = 4096

// unknownServer is the name of no server. So no barrier confirms the connection's writes, and the next one that gets through makes it ask again.
const unknownServer = "unknown"

// identify makes sure that the connection knows its server. It fails only if the connection is lost.
func (c *Conn) identify(ctx context.Context) error {
	all := &c.connector.servers
	doubts := c.connector.barriers.Misdirected() // a pooler may have replaced the server since
	if c.connector.own.Shared {
		c.server = all.get(c.Physical)
	}
	if c.server.name != "" && c.server.doubts == doubts {
		return nil
	}
	began := time.Now()
	withSession := all.caching.Load() && !c.connector.own.Shared && !c.Hooked
	name, err := c.askForServer(ctx, withSession)
	if withSession && sqldeps.IsRejection(err) {
		name, err = c.askForServer(ctx, false)
	}
	if sqldeps.IsRejection(err) {
		c.connector.tracked.WarnOfRejection("server", err)
		name, err = unknownServer, nil
	}
	c.connector.hooks.Payback.Miss(time.Since(began))
	c.connector.hooks.Payback.Statement()
	if err != nil {
		return err
	}
	c.server = server{name, doubts}
	all.put(c.Physical, c.server)
	return nil
}

// askForServer asks the connection which server it leads to. It may also read the session, so that a hit on a new connection needs no
// further question.
func (c *Conn) askForServer(ctx context.Context, withSession bool) (string, error) {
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
	if err := c.backend.QueryOnce(ctx, "SELECT "+list+" FROM set_config('synchronous_commit', 'local', true)", into); err != nil {
		return "", err
	}
	if question != nil {
		c.takeAnswer(question)
	}
	return name.String, nil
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
