package connector

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// session is the sqldeps.SessionState of a connection. It is a part of each key, so it counts for hits too:
//
//	1: A fills a key. 2: B runs SET search_path. 3: B gets A's rows.
type session struct {
	state string    // empty if nothing can be cached
	read  time.Time // zero if it is unknown

	settings string        // of extensions, where they differ from their defaults
	known    int           // how many of those were asked for
	timeout  time.Duration // the shorter of statement_timeout and lock_timeout; 0 is none

	wasAltered bool // it is unknown because the program may have changed it
}

func (c *Conn) alterSession() { c.session, c.altered = session{wasAltered: true}, true }

// ForgetSession drops what is known of the session's settings, after a use of the connection that the connector has not seen.
func (c *Conn) ForgetSession() { c.session = session{wasAltered: c.session.wasAltered} }

// IsSessionAltered reports whether a statement may have changed the session since it was last read.
func (c *Conn) IsSessionAltered() bool { return c.session.wasAltered }

// sessionLife is for what changes without a statement that shows it, such as a reload of the server's configuration.
const sessionLife = 10 * time.Second

// sessionState returns the settings of the session that decide a result, and reads them again if they are old. Call it only outside of
// transactions, because their end undoes SET LOCAL.
func (c *Conn) sessionState(ctx context.Context, payer *admission.Kind, key string) string {
	settings := c.connector.tracked.Settings()
	if c.isStandIn() || time.Since(c.session.read) <= sessionLife && c.session.known == len(settings) {
		return c.session.state
	}
	began := time.Now()
	if err := c.readSession(ctx, settings); err != nil {
		if sqldeps.IsRejection(err) {
			c.connector.tracked.WarnOfRejection("session", err)
			c.session = session{read: time.Now(), known: len(settings)}
		}
		return ""
	}
	c.connector.servers.caching.Store(true)
	payer.AddOverhead(time.Since(began))
	if c.Hooked || c.connector.own.Shared {
		payer.NoteCheck(key, time.Since(began))
	}
	return c.session.state
}

const (
	timeoutMillis = `(1000 * extract(epoch FROM least(nullif(current_setting('statement_timeout'), '0')::interval, nullif(current_setting('lock_timeout'), '0')::interval)))::int8`
	holdsLock     = `EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())`
)

// sessionQuestion has the columns that describe a session, and receives their values.
type sessionQuestion struct {
	list string
	into []any

	defaults track.Settings
	names    []string
	values   []sql.NullString
	state    sql.NullString
	timeout  sql.NullInt64
	locked   sql.NullBool
}

func (c *Conn) newSessionQuestion(settings track.Settings) *sessionQuestion {
	q := &sessionQuestion{list: sqldeps.SessionState, defaults: settings, names: slices.Sorted(maps.Keys(settings))}
	q.into = []any{&q.state}
	q.add(timeoutMillis, &q.timeout)
	if c.locked {
		q.add(holdsLock, &q.locked)
	}
	q.values = make([]sql.NullString, len(q.names))
	for i, name := range q.names {
		q.add("current_setting('"+name+"', true)", &q.values[i])
	}
	return q
}

func (q *sessionQuestion) add(column string, into sql.Scanner) {
	q.list += ", " + column
	q.into = append(q.into, into)
}

func (c *Conn) takeAnswer(q *sessionQuestion) {
	timeout := time.Duration(q.timeout.Int64) * time.Millisecond
	c.locked = q.locked.Bool
	c.session = session{state: q.state.String, read: time.Now(), known: len(q.names), timeout: timeout}
	for i, name := range q.names {
		if value := q.values[i]; value.Valid && value.String != q.defaults[name] {
			c.session.settings += fmt.Sprintf(" %s=%q", name, value.String)
		}
	}
}

func (c *Conn) readSession(ctx context.Context, settings track.Settings) error {
	q := c.newSessionQuestion(settings)
	if err := c.borrowed().Query(ctx, "SELECT "+q.list, nil, q.into, nil); err != nil {
		return err
	}
	c.takeAnswer(q)
	return nil
}
