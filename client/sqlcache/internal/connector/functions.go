package connector

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// functions keeps the effects of the catalog's functions, by which a query that writes is told from one that reads.
type functions struct {
	ctx      context.Context
	tracked  *track.Connector
	patience time.Duration
	last     atomic.Pointer[reading]
}

// reading is one look at the catalog.
type reading struct {
	nonce string // of the announcement before it
	began time.Time
	done  chan struct{}
	found atomic.Pointer[sqldeps.Functions] // until it is done, the last ones if nothing is known to have changed
}

// Without a follower, no new announcement shows a change of the catalog.
const functionsLife, functionsRetry = time.Minute, time.Second

func (f *functions) forget() { f.last.Store(nil) }

// current begins a new reading if the last one is outdated.
func (f *functions) current() *reading {
	last, nonce := f.last.Load(), f.tracked.Nonce()
	if last != nil && !last.isOutdated(nonce) {
		return last
	}
	next := &reading{nonce: nonce, began: time.Now(), done: make(chan struct{})}
	if last != nil && (nonce == last.nonce || nonce == "" || last.nonce == "" && time.Since(last.began) < functionsRetry) {
		next.found.Store(last.found.Load())
	}
	if !f.last.CompareAndSwap(last, next) {
		return f.current()
	}
	go func() {
		defer close(next.done)
		defer func() { _ = recover() }() // in a hook of the program's driver, which its own statements will meet too
		ctx, cancel := context.WithTimeout(f.ctx, functionsLife)
		defer cancel()
		found, err := f.tracked.Functions(ctx)
		if err == nil {
			next.found.Store(&found)
		}
		f.tracked.WarnOfRejection("functions", err)
	}()
	return next
}

func (r *reading) isOutdated(nonce string) bool {
	select {
	case <-r.done:
		age := time.Since(r.began)
		return age > functionsLife || age > functionsRetry && r.found.Load() == nil || nonce != "" && nonce != r.nonce
	default:
		return nonce != "" && r.nonce != "" && nonce != r.nonce
	}
}

// builtIn says whether a query calls only built-in functions without effects. It counts as long as a reading does.
type builtIn struct {
	during <-chan struct{} // reading.done; a pointer to the reading would keep its list in memory
	only   bool
}

// callsOnlyBuiltIns asks the catalog about one query, unless the effects of all functions are known.
func (c *Conn) callsOnlyBuiltIns(ctx context.Context, s *statement) bool {
	r := c.connector.functions.current()
	if r.found.Load() != nil {
		return false
	}
	if known := s.builtIn.Load(); known != nil && known.during == r.done {
		return known.only
	}
	answer := &builtIn{during: r.done}
	if question, ok := s.SuspectsQuery(); ok {
		suspects, err := c.borrowed().Count(ctx, question)
		answer.only = err == nil && suspects == 0
	}
	s.builtIn.Store(answer)
	return answer.only
}

// await waits for the effects of the database's functions. It returns nil if they are not known in time. The statement then counts as
// a write, which would wait about as long.
func (f *functions) await(ctx context.Context) sqldeps.Functions {
	if !f.tracked.CatchUp(ctx, track.Within(ctx, f.patience)) {
		return nil
	}
	return f.awaitCatalog(ctx)
}

// awaitCatalog is await without the check for a newer announcement, so it never waits for the cache.
func (f *functions) awaitCatalog(ctx context.Context) sqldeps.Functions {
	r := f.current()
	if r.found.Load() == nil {
		select {
		case <-r.done:
		case <-time.After(track.Within(ctx, f.patience-time.Since(r.began))):
		case <-ctx.Done():
		}
	}
	if found := r.found.Load(); found != nil {
		return *found
	}
	return nil
}
