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

// session holds what decides the result of a query besides its text, its arguments and the rows. It is
// part of each cache key, because a hit could otherwise return the rows of another schema or role:
//
//  1. Connection A fills a key.
//  2. Connection B runs SET search_path.
//  3. B runs the same query, and gets A's rows.
type session struct {
	keyScope
	timeout time.Duration // the shorter of statement_timeout and lock_timeout; 0 is none
}

// keyScope is the part of a session that goes into cache keys.
type keyScope struct {
	frontEnd string // see Traits.Name
	state    string // the value of sqldeps.SessionState; empty if nothing can be cached
	settings string // those settings of extensions that differ from their defaults
}

// sessionReading is the answer that a connection last gave about its session.
type sessionReading struct {
	state, settings string // see keyScope
	timeout         time.Duration
	at              time.Time // zero if the session is unknown
	settingCount    int       // how many settings of extensions were asked for
	wasAltered      bool      // the session is unknown because the program may have changed it
}

func (c *Conn) alterSession() { c.reading, c.altered = sessionReading{wasAltered: true}, true }

// ForgetSession drops what is known of the session's settings, after a use of the connection that the connector has not seen.
func (c *Conn) ForgetSession() { c.reading = sessionReading{wasAltered: c.reading.wasAltered} }

// IsSessionAltered reports whether a statement may have changed the session since it was last read.
func (c *Conn) IsSessionAltered() bool { return c.reading.wasAltered }

// lastSession returns the session as it was last read, without asking the database.
func (c *Conn) lastSession() session {
	return session{keyScope{c.Name, c.reading.state, c.reading.settings}, c.reading.timeout}
}

// sessionLife is for what changes without a statement that shows it, such as a reload of the server's configuration.
const sessionLife = 10 * time.Second

// currentSession returns the session, and reads it again if the last reading is outdated. The time for
// that is charged to payer. After an error, the session has no state. Call it only outside of
// transactions, because their end undoes SET LOCAL.
func (c *Conn) currentSession(ctx context.Context, payer *admission.Kind, key string) session {
	settings := c.connector.tracked.Settings()
	if time.Since(c.reading.at) <= sessionLife && c.reading.settingCount == len(settings) {
		return c.lastSession()
	}
	began := time.Now()
	if err := c.readSession(ctx, settings); err != nil {
		if sqldeps.IsRejection(err) {
			c.connector.tracked.WarnOfRejection("session", err)
			c.reading = sessionReading{at: time.Now(), settingCount: len(settings)}
		}
		return session{}
	}
	c.connector.servers.caching.Store(true)
	payer.AddOverhead(time.Since(began))
	if c.Hooked || c.connector.own.Shared {
		payer.NoteCheck(key, time.Since(began))
	}
	return c.lastSession()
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
	c.reading = sessionReading{state: q.state.String, at: time.Now(), settingCount: len(q.names), timeout: timeout}
	for i, name := range q.names {
		if value := q.values[i]; value.Valid && value.String != q.defaults[name] {
			c.reading.settings += fmt.Sprintf(" %s=%q", name, value.String)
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
