package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/protocol"
)

// AllowWithoutCache lets the write proceed when the cache cannot be reached, instead of
// failing with ErrIntentUnavailable. report, which may be nil, gets the affected keys.
//
// What is lost: a key that is written without an intent has, for that write, only the
// guarantee of Invalidate. Readers that do reach the cache may get the old value from the
// COMMIT until the cache has acknowledged the key's invalidation, which the client repeats
// until then. If the process ends first, they may get the old value until its TTL
// ends. This happens if only this client was cut off from the cache, and also if the cache itself
// was down: after a clean stop it loads the values of typed caches, and serves the old one until the
// invalidation reaches it.
//
// What still holds: other keys and other writers are as safe as ever, and so are the keys
// of this update that have an intent. No value that was read before the acknowledged
// invalidation is stored after it. If the outcome of the write is unknown, Update opens the
// missing intents after the write, so that the keys are read from the database until it is
// fenced.
//
// The cache counts as unreachable if it replied neither to the request for an intent nor to
// a read of the key, for RequestTimeout each (for a short intent, a quarter of its length),
// or replied to both that the key has no owner. Later updates of the same outage do not wait:
// see WithRetryFor. The update still fails if the server serves
// reads but rejects intents (because it has no data directory, or its disk is broken), if it
// belongs to another cluster, if it rejects the password, and when ctx ends.
func AllowWithoutCache(report *WithoutCache) UpdateOption {
	return func(o *updateOptions) {
		o.without = report
		if report == nil {
			o.without = new(WithoutCache) // a new one for each call, because calls may share the option
		}
	}
}

// WithoutCache reports what an Update wrote without the cache. It is empty if the update had
// all its intents.
type WithoutCache struct {
	// Keys are the keys that were written without an intent.
	Keys []string
	// Stale are those of Keys that were not invalidated yet when Update returned: the cache may
	// still return their old values. The client retries until the cache has acknowledged them, or
	// until Close. A program that ends earlier can leave them to another one, which calls Invalidate;
	// after an OutcomeUnknownError, only once the transaction has certainly ended.
	Stale []string
}

// unprotected are the keys of one attempt that have no intent.
type unprotected struct {
	all    []pendingIntent
	info   *ClusterInfo // the cluster whose fence rows the write checks for them; nil if unknown
	report *WithoutCache
	failed func() // makes late replies abort their intents, see orphanedIntent

	namespace conn.Namespace

	mu   sync.Mutex
	rows map[uint32]uint64 // the fence's tokens that the write found, by shard
}

// protects reports whether an intent that was opened after the write keeps the key uncached
// until the transaction has ended: readers fence above its token, which waits for the
// transaction. It does not if the fence row, from a former life of the cluster, is above the
// token: when a client reports that row, the server ends all doubts below it.
func (m *unprotected) protects(in *Intent) bool {
	if in == nil || m.info == nil || in.Cluster != m.info.ID {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return in.Token >= m.rows[in.Shard]
}

func (m *unprotected) keys() []string {
	if m == nil {
		return nil
	}
	keys := make([]string, len(m.all))
	for i := range m.all {
		keys[i] = string(m.all[i].req.Key)
	}
	return keys
}

// ends returns the requests that end the intents that may have been opened. If the keys may
// have been written they also invalidate them, so they must not restore a value: the server drops
// it, whether it knows the nonce or not.
func (m *unprotected) ends(o writeOutcome) (reqs []*protocol.Request) {
	if m == nil {
		return nil
	}
	m.failed()
	for i := range m.all {
		if b := &m.all[i]; o.mayHaveWritten() || !b.sent.IsZero() {
			reqs = append(reqs, &protocol.Request{
				Verb: protocol.VerbLA, Key: b.req.Key, Nonce: []byte(b.nonce), Restore: o == undone,
			})
		}
	}
	return reqs
}

// noToken is the guard token of a key without an intent. It never fails the check, but the
// transaction still locks the row, see reopen. Only the row of an abandoned cluster is above it.
const noToken = 1<<63 - 2

// beginOrSkip opens the intents, or reports that the cache cannot be reached for the missing
// ones. ctx ends with the time for opening intents, caller with the caller's own context.
func (w *writePath) beginOrSkip(ctx, caller context.Context, all []pendingIntent, p patience) (unreachable bool, err error) {
	for {
		if err = w.beginRounds(ctx, all, p); err == nil {
			return false, nil
		}
		unreachable = w.unreachable(caller, all, p.round)
		switch {
		case unreachable && (w.left(p) <= 0 || ctx.Err() != nil && !p.fixed):
			err = sameCluster(all)
			return err == nil, err
		case !unreachable && !w.mayBegin(err), nap.Sleep(ctx, conn.Jitter(conn.MinBackoff)) != nil:
			return false, err
		}
	}
}

// unreachable reports whether the cache cannot be reached for the keys without an intent. A
// rejected intent is not enough:
//
//	1: the server's disk is full, so it cannot record intents. 2: its readers still hit
//	v1. 3: if every write were allowed now, all readers would get stale values.
//
// So it also reads the keys, and not behind the intents, which may be waiting for near copies.
func (w *writePath) unreachable(ctx context.Context, all []pendingIntent, limit time.Duration) bool {
	var items []routing.Item
	for i := range all {
		b := &all[i]
		if b.got != nil {
			continue
		}
		if isRejected(b.err) || wrongServer(b.err) || isFull(b.err) {
			return false
		}
		items = append(items, routing.Item{Request: &protocol.Request{Verb: protocol.VerbLG, Key: b.req.Key, Peek: true}})
	}
	w.router.DoAll(ctx, routing.ReadLane, items, limit, nil)
	for i := range items {
		err := items[i].Err
		if err == nil {
			err = replyError(&items[i].Reply)
		}
		if !notServed(err) || wrongServer(err) {
			return false
		}
	}
	return ctx.Err() == nil
}

// wrongServer reports whether the client reached something, but not its cache.
func wrongServer(err error) bool {
	for _, why := range []error{conn.ErrGarbage, fencing.ErrNoFence, ErrOtherCluster, ErrLogin, ErrTLS, ErrClosed} {
		if errors.Is(err, why) {
			return true
		}
	}
	return false
}

// reopen opens the missing intents after a write of unknown outcome, and leaves them open. It
// is not too late for that, because the write has locked the fence rows like any other:
//
//	1: W checks the row, writes, and sends COMMIT; the reply is lost. 2: the cache can be
//	reached again; W opens the intent, which expires. 3: R gets a lease in doubt and
//	fences: the database makes R wait until W's transaction has ended. 4: R reads the
//	committed value.
//
// The intents are new ones, with tokens above all earlier ones. A lost request may have
// opened one before, but its doubt could end by a fence from before the write.
//
// If the cluster was replaced meanwhile, R raises other rows and does not wait.
func (w *writePath) reopen(ctx context.Context, m *unprotected) {
	if m == nil {
		return
	}
	ctx, cancel := w.settleContext(ctx)
	defer cancel()
	for i := range m.all {
		m.all[i].nonce = newNonce()
		m.all[i].req.Nonce = []byte(m.all[i].nonce)
	}
	// The error does not matter: the keys without an intent are reported below.
	_ = w.beginRounds(ctx, m.all, patience{begun: time.Now(), limit: w.o.SettleTimeout, round: w.o.RequestTimeout})
	var stale []string
	for i, key := range m.keys() {
		b := &m.all[i]
		if !m.protects(b.got) {
			stale = append(stale, key)
		}
		if b.got == nil {
			w.invalidateLater(rowKey(key), pendingEntry{nonce: b.nonce, doubt: b.req.LeaseFor})
		}
	}
	w.reportWithout(m, stale)
}

// reportWithout reports the keys that were written without an intent.
func (w *writePath) reportWithout(m *unprotected, stale []string) {
	m.report.Stale = stale
	w.stats.leftStale.Add(uint64(len(stale)))
	w.o.Logger.Warn("leasecache: the cache is unreachable; the update wrote to the database without it",
		"keys", len(m.all), "key", warning.WithoutID(string(m.all[0].req.Key)), "left_stale", len(stale))
}
