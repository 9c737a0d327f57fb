package client

import (
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/protocol"
)

// pendingInvalidations has the keys that were written without the cache, or whose Invalidate has failed, until the cache has
// acknowledged a request for each. One goroutine repeats the requests, as long as there are any.
//
//	1: R fills v1. 2: W alone is cut off from the cache, and commits v2 without an intent. 3: Update returns,
//	and R still hits v1. 4: W reaches the cache again, an hour later, and does not write. R must load v2.
type pendingInvalidations struct {
	mu   sync.Mutex
	keys map[string]pendingKey
	busy bool // the goroutine runs
}

// pendingKey describes the request that the cache must still get for a key.
type pendingKey struct {
	nonce string // of the intent that a lost request may have opened; empty after Invalidate
	// doubt is the length of the intent to open if the outcome of the write is unknown. It is left open, so
	// that readers fence before they fill the key. Otherwise the write has ended, and the key is invalidated.
	doubt time.Duration
	// writes counts the writes of the key, so that the reply to a request does not settle a later one:
	//
	//	1: the request is executed. 2: R fills v2. 3: W commits v3, and its Invalidate fails. 4: the reply arrives.
	writes int
}

const (
	maxPendingKeys = 1 << 20 // more keys stay stale until their time to live ends, or the caller invalidates them
	pendingBatch   = 1000
)

func (d pendingKey) request(key string) *protocol.Request {
	if d.nonce == "" {
		return &protocol.Request{Verb: protocol.VerbLD, Key: []byte(key)}
	}
	r := &protocol.Request{Verb: protocol.VerbLA, Key: []byte(key), Nonce: []byte(d.nonce)}
	if d.doubt > 0 {
		r.Verb, r.FencedWriter, r.LeaseFor = protocol.VerbLW, true, d.doubt
	}
	return r
}

// invalidateLater adds a key. A write of unknown outcome may still be committed, so its request is not replaced. Nor does an
// invalidation replace the end of an intent, which invalidates too.
func (w *writePath) invalidateLater(key string, d pendingKey) {
	o := &w.pending
	o.mu.Lock()
	defer o.mu.Unlock()
	old, known := o.keys[key]
	if !known && len(o.keys) == maxPendingKeys {
		return
	}
	if old.doubt > 0 || d.nonce == "" {
		d = old
	}
	d.writes = old.writes + 1
	if o.keys == nil {
		o.keys = make(map[string]pendingKey)
	}
	o.keys[key] = d
	if !o.busy {
		o.busy = w.router.Go(w.sendPending)
	}
}

// some returns entries to send together. Without any, the goroutine ends.
func (o *pendingInvalidations) some() (keys []string, entries []pendingKey) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for key, d := range o.keys {
		if keys, entries = append(keys, key), append(entries, d); len(keys) == pendingBatch {
			break
		}
	}
	o.busy = len(keys) > 0
	return keys, entries
}

// remove removes an entry, unless the key was written again meanwhile.
func (o *pendingInvalidations) remove(key string, d pendingKey) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.keys[key] == d {
		delete(o.keys, key)
	}
}

// sendPending repeats the requests until each has a reply.
func (w *writePath) sendPending() {
	ctx := w.router.Context()
	for pauses := (routing.Backoff{}); pauses.Wait(ctx, w.router, routing.Unlimited); {
		keys, entries := w.pending.some()
		if len(keys) == 0 {
			return
		}
		reqs, open := make([]*protocol.Request, len(keys)), make([]int, len(keys))
		for i, key := range keys {
			reqs[i], open[i] = entries[i].request(key), i
		}
		errs := make([]error, len(keys))
		w.round(ctx, reqs, open, errs, func(on *conn.Conn, i int, rep *conn.Reply) error {
			if reqs[i].Verb == protocol.VerbLA {
				return endError(on, rep)
			}
			return ackError(on, i, rep)
		})
		for i, key := range keys {
			if errs[i] != nil && !isRejected(errs[i]) {
				continue
			}
			w.pending.remove(key, entries[i])
			pauses = routing.Backoff{}
			if errs[i] == nil {
				w.stats.invalidations.Add(1)
			} else {
				w.o.Logger.Warn("leasecache: cannot invalidate a key that was written without the cache", "key", warning.WithoutID(key), "error", errs[i])
			}
		}
	}
	if keys, _ := w.pending.some(); len(keys) > 0 {
		w.o.Logger.Warn("leasecache: the client was closed before it could reach the cache; keys that were written without it may be stale", "key", warning.WithoutID(keys[0]))
	}
}
