package pgxcache

import (
	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// physical is the state that a Pool keeps for one of pgx's connections, in the connection's custom data.
// It belongs to the goroutine that has acquired the connection.
type physical struct {
	*backend
	rules *connector.Conn

	isCheckedOut bool // the Pool has acquired the connection, and not some user of the bare pool
	knowsTypes   bool // false if the program may have registered types since readTypes
}

func (p *Pool) physicalOf(conn *pgx.Conn) *physical {
	data := conn.PgConn().CustomData()
	known, ok := data[p.dataKey].(*physical)
	if !ok {
		b := newBackend(conn)
		known = &physical{backend: b, rules: p.rules.NewConn(b, connector.Traits{Hooked: p.isHooked})}
		data[p.dataKey] = known
	}
	return known
}

// readTypes puts the connection's query mode and registered types into its cache keys.
func (p *physical) readTypes() {
	types, areDefault := describeTypes(p.conn.TypeMap())
	p.rules.Name, p.rules.Portable = "pgxpool "+modeOf(p.conn).String()+types, areDefault
	p.knowsTypes = true
}

// offerSession lets hits use the session of a connection that is about to return to the pool.
func (p *physical) offerSession() {
	if !p.knowsTypes {
		p.readTypes()
	}
	if !p.conn.IsClosed() {
		p.rules.Return(p.conn.PgConn().CleanupDone())
	}
}

// released is called whenever the connection returns to the pool.
func (p *physical) released() {
	if p.isCheckedOut {
		p.isCheckedOut = false
		return
	}
	// A user of the bare pool may have registered types, or changed the session through pgconn, which has
	// no tracer. The next miss on this connection finds that out.
	p.knowsTypes = false
	p.rules.ForgetSession()
	staysInPool := !p.conn.PgConn().IsBusy() && !isInTransaction(p.conn)
	if staysInPool && p.rules.IsSessionAltered() { // a traced SET must count for the next hit already
		p.offerSession()
	}
}

func isInTransaction(conn *pgx.Conn) bool { return !conn.IsClosed() && conn.PgConn().TxStatus() != 'I' }
