package replicas

import (
	"context"
	"database/sql/driver"
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
)

// patience is how long a load waits for a replica that is behind.
const patience = 20 * time.Millisecond

// flushAfter is how long a load hopes that a commit of somebody else makes the primary send its log.
const flushAfter = time.Millisecond

var errLagging = errors.New("it is behind the primary by more than " + patience.String())

// transaction serves one load on a replica.
type transaction[C Conn] struct {
	purpose
	conn C
	open bool
	at   position
}

// purpose is what a transaction is begun for.
type purpose struct {
	probe        bool
	oneStatement bool // see Job
}

// maxLostConns is how many lost connections of a pool are discarded before a load gives up.
const maxLostConns = 10

// firstUse gets a connection from the pool, and asks it for a position. After an error, the connection is closed.
func firstUse[C Conn](ctx context.Context, pool Pool[C], ask func(context.Context, Conn) (position, error)) (C, position, error) {
	for lost := 0; ; lost++ {
		conn, err := pool.Connect(ctx)
		if err != nil {
			return conn, position{}, err
		}
		p, err := ask(ctx, conn)
		if err != nil {
			conn.Discard()
		}
		if !errors.Is(err, driver.ErrBadConn) || lost == maxLostConns {
			return conn, p, err
		}
	}
}

// lastPosition is the position that a replica has had.
type lastPosition struct {
	position
	at time.Time
}

// positionLife limits how long a server is trusted without a new probe of its history.
const positionLife = time.Second

// begin returns a transaction whose snapshot has all commits of a position. A probe always asks for the replica's position, and keeps
// no connection to a server that lags.
func (r *replica[C]) begin(ctx context.Context, wanted position, p purpose) (_ *transaction[C], err error) {
	t := &transaction[C]{purpose: p}
	seen := r.seen.Load()
	if !p.probe && seen != nil && time.Since(seen.at) < positionLife && seen.applied.contains(wanted.applied) {
		t.at = seen.position
		t.conn, err = r.pool.Connect(ctx)
	} else {
		seen = nil
		t.conn, t.at, err = firstUse(ctx, r.pool, r.set.dialect.replica)
	}
	if err != nil {
		return nil, err
	}
	switch err = t.catchUp(ctx, r.set, wanted); {
	case err == nil:
		if seen == nil && t.at.unmistakable {
			r.seen.Store(&lastPosition{t.at, time.Now()})
		}
		return t, nil
	case err == errLagging && !p.probe:
		t.end()
	default:
		t.conn.Discard()
	}
	r.seen.Store(nil)
	if seen != nil && errors.Is(err, driver.ErrBadConn) {
		return r.begin(ctx, wanted, p)
	}
	return nil, err
}

// catchUp waits for the position, and then begins. The check cannot be the transaction's first statement:
//
//	1: the snapshot is taken. 2: the commit is replayed. 3: the check passes.
//
// A pooler may give the transaction to another server than the check. It then serves to keep that server for the next check.
func (t *transaction[C]) catchUp(ctx context.Context, set *Set[C], wanted position) (err error) {
	d := set.dialect
	flushed := false
	for began := time.Now(); ; {
		if err := t.at.follows(wanted); err != nil {
			return err
		}
		waited := time.Since(began)
		switch {
		case t.at.applied.contains(wanted.applied):
			if same, err := t.beginOnChecked(ctx, d); same || err != nil {
				return err
			}
		case waited >= patience:
			return errLagging
		default:
			if !flushed && waited >= flushAfter && t.at.lacksOnlyUnsent(wanted) {
				flushed = true
				set.flushes.next() // the replica's position shows the result
			}
			if err := nap.Exactly(ctx, max(waited/2, patience/40)); err != nil {
				return err
			}
		}
		if t.at, err = d.replica(ctx, t.conn); err != nil {
			return err
		}
	}
}

var errUnsteady = unproven("the statements of one transaction reach different servers", "connect without the proxy that splits them")

func (t *transaction[C]) beginOnChecked(ctx context.Context, d Dialect) (same bool, err error) {
	chain := t.open
	t.open = true
	at, err := d.begin(ctx, t.conn, t.at, t.oneStatement, chain)
	switch {
	case err != nil:
		return false, err
	case at.server == t.at.server && at.address == t.at.address && at.applied.contains(t.at.applied):
		t.at = at
		return true, nil
	case chain:
		return false, errUnsteady
	}
	return false, nil
}

// end gives the connection back.
func (t *transaction[C]) end() {
	ctx, cancel := context.WithTimeout(context.Background(), workLimit)
	defer cancel()
	if t.open && t.conn.Rollback(ctx) != nil {
		t.conn.Discard()
		return
	}
	t.conn.Release()
}
