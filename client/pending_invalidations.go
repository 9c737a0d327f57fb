package client

import (
	"sync"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// pendingInvalidations has the keys that were written without the cache, until the cache has acknowledged a request for each.
// One goroutine repeats the requests, as long as there are any.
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
	nonce string // of the intent that a lost request may have opened
	// doubt is the length of the intent to open if the outcome of the write is unknown. It is left open, so
	// that readers fence before they fill the key. Otherwise the write has ended, and the key is invalidated.
	doubt time.Duration
}

const (
	maxPendingKeys = 1 << 20 // more keys stay stale until their time to live ends, or the caller invalidates them
	pendingBatch   = 1000
)

func (d pendingKey) request(key string) *protocol.Request {
	r := &protocol.Request{Verb: protocol.VerbLA, Key: []byte(key), Nonce: []byte(d.nonce)}
	if d.doubt > 0 {
		r.Verb, r.FencedWriter, r.LeaseFor = protocol.VerbLW, true, d.doubt
	}
	return r
}

// invalidateLater adds a key. A write of unknown outcome may still be committed, so its entry is not replaced.
func (c *Client) invalidateLater(key string, d pendingKey) {
	o := &c.pending
	o.mu.Lock()
	defer o.mu.Unlock()
	if old, ok := o.keys[key]; ok && old.doubt > 0 || !ok && len(o.keys) == maxPendingKeys {
		return
	}
	if o.keys == nil {
		o.keys = make(map[string]pendingKey)
	}
	o.keys[key] = d
	if !o.busy {
		o.busy = c.nodes.start(c.sendPending)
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
func (c *Client) sendPending() {
	ctx := c.nodes.ctx
	for pause := minBackoff; sleep(ctx, jitter(pause)); pause = min(2*pause, time.Second) {
		keys, entries := c.pending.some()
		if len(keys) == 0 {
			return
		}
		reqs, open := make([]*protocol.Request, len(keys)), make([]int, len(keys))
		for i, key := range keys {
			reqs[i], open[i] = entries[i].request(key), i
		}
		errs := make([]error, len(keys))
		c.round(ctx, reqs, open, errs, func(on *conn, i int, rep *reply) error {
			if entries[i].doubt > 0 {
				return ackError(on, i, rep)
			}
			return endError(on, rep)
		})
		for i, key := range keys {
			if errs[i] != nil && !isRejected(errs[i]) {
				continue
			}
			c.pending.remove(key, entries[i])
			pause = minBackoff
			if errs[i] == nil {
				c.stats.invalidations.Add(1)
			} else {
				c.o.Logger.Warn("leasecache: cannot invalidate a key that was written without the cache", "key", key, "error", errs[i])
			}
		}
	}
	if keys, _ := c.pending.some(); len(keys) > 0 {
		c.o.Logger.Warn("leasecache: the client was closed before it could reach the cache; keys that were written without it may be stale", "key", keys[0])
	}
}
