package client

import (
	"sync"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// owed has the keys that were written without the cache, until the cache has acknowledged what it must know of
// them. One goroutine repeats the requests, as long as there are any.
//
//	1: R fills v1. 2: W alone is cut off from the cache, and commits v2 without an intent. 3: Update returns,
//	and R still hits v1. 4: W reaches the cache again, an hour later, and does not write. R must load v2.
type owed struct {
	mu   sync.Mutex
	keys map[string]debt
	busy bool // the goroutine runs
}

// debt is what the cache must know of a key.
type debt struct {
	nonce string // of the intent that a lost request may have opened
	// doubt is the length of the intent to open if the outcome of the write is unknown. It is left open, so
	// that readers fence before they fill the key. Otherwise the write has ended, and the key is invalidated.
	doubt time.Duration
}

const (
	maxOwed   = 1 << 20 // more keys stay stale until their time to live ends, or the caller invalidates them
	owedBatch = 1000
)

func (d debt) request(key string) *protocol.Request {
	r := &protocol.Request{Verb: protocol.VerbLA, Key: []byte(key), Nonce: []byte(d.nonce)}
	if d.doubt > 0 {
		r.Verb, r.FencedWriter, r.LeaseFor = protocol.VerbLW, true, d.doubt
	}
	return r
}

// owe notes a debt. A write of unknown outcome may still be committed, so its debt is not replaced.
func (c *Client) owe(key string, d debt) {
	o := &c.owed
	o.mu.Lock()
	defer o.mu.Unlock()
	if old, ok := o.keys[key]; ok && old.doubt > 0 || !ok && len(o.keys) == maxOwed {
		return
	}
	if o.keys == nil {
		o.keys = make(map[string]debt)
	}
	o.keys[key] = d
	if !o.busy {
		o.busy = c.nodes.start(c.payOwed)
	}
}

// some returns debts to send together. Without any, the goroutine ends.
func (o *owed) some() (keys []string, debts []debt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for key, d := range o.keys {
		if keys, debts = append(keys, key), append(debts, d); len(keys) == owedBatch {
			break
		}
	}
	o.busy = len(keys) > 0
	return keys, debts
}

// paid removes a debt, unless the key was written again meanwhile.
func (o *owed) paid(key string, d debt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.keys[key] == d {
		delete(o.keys, key)
	}
}

// payOwed repeats the requests until each has a reply.
func (c *Client) payOwed() {
	ctx := c.nodes.ctx
	for pause := minBackoff; sleep(ctx, jitter(pause)); pause = min(2*pause, time.Second) {
		keys, debts := c.owed.some()
		if len(keys) == 0 {
			return
		}
		reqs, open := make([]*protocol.Request, len(keys)), make([]int, len(keys))
		for i, key := range keys {
			reqs[i], open[i] = debts[i].request(key), i
		}
		errs := make([]error, len(keys))
		c.round(ctx, reqs, open, errs, func(on *conn, i int, rep *reply) error {
			if debts[i].doubt > 0 {
				return ackError(on, i, rep)
			}
			return endError(on, rep)
		})
		for i, key := range keys {
			if errs[i] != nil && !isRejected(errs[i]) {
				continue
			}
			c.owed.paid(key, debts[i])
			pause = minBackoff
			if errs[i] == nil {
				c.stats.invalidations.Add(1)
			} else {
				c.o.Logger.Warn("leasecache: cannot invalidate a key that was written without the cache", "key", key, "error", errs[i])
			}
		}
	}
	if keys, _ := c.owed.some(); len(keys) > 0 {
		c.o.Logger.Warn("leasecache: the client was closed before it could reach the cache; keys that were written without it may be stale", "key", keys[0])
	}
}
