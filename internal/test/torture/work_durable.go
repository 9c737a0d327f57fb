package main

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/server/admin/api"
)

// A run begins with durable keys, and removes them after the first kill of all nodes, because shards move differently
// without them.

const (
	durableKeeper = "keeper of durable values"
	keepers       = 4

	durableSteps    = "steps of durable carts, counters and locks"
	survivedKillAll = "durable values that were checked after a kill of all nodes"
)

var durablePrefixes = []string{"cart:", "visit:", "job:"}

// durableKeys is the state of the durable keys in a run.
type durableKeys struct {
	using   sync.RWMutex // the keepers share it, and the removal locks it
	removed bool

	ids, killsOfAll atomic.Int32
	checked         atomic.Int32 // keepers that have seen all their values since such a kill
}

// memory leaves the same room for cached rows with and without a journal.
func (r *run) memory() string {
	if r.selects(durableKeeper) && !r.durable.removed {
		return "25MiB"
	}
	return "16MiB"
}

func (r *run) declare(req api.DurableRequest) {
	r.await(func() {
		r.nodes.Await("the durable prefixes change", func() error { return r.command(0, api.PathDurable, req, 10*time.Second) })
	})
}

// endDurable removes the durable prefixes, as a fault in the lane of the nodes. Each node gets less memory at its next start.
func (r *run) endDurable() {
	if r.only != "" || r.durable.removed || r.durable.checked.Load() < keepers {
		return
	}
	r.durable.using.Lock()
	r.durable.removed = true
	r.durable.using.Unlock()
	r.timeline.fault("the durable prefixes are removed")
	r.declare(api.DurableRequest{Prefixes: durablePrefixes, Remove: true, Force: true})
	for i := range nodeCount {
		flags := r.nodes.Options(i).Flags
		flags[slices.Index(flags, "--memory")+1] = r.memory()
	}
}

// hasAllBackups reports whether keys are durable, and each shard has a backup on a node that replies.
func (r *run) hasAllBackups() bool {
	resp, err := adminClient.Get("http://" + r.admin[0] + api.PathDurable)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	var d api.Durable
	return json.NewDecoder(resp.Body).Decode(&d) == nil && len(d.Prefixes) > 0 && d.WithoutBackup == 0
}

// largeCart is so large that the journal does not write it for each sliding read.
type largeCart struct {
	Steps   uint64
	Padding string
}

// raiseCart extends the life of a cart, and then changes it.
func raiseCart(ctx context.Context, carts *store.Store[int32, largeCart], id int32) (uint64, error) {
	_, _ = carts.Sliding().Get(ctx, id) // the change shows whether the cart is right
	cart, err := carts.Change(ctx, id, func(cart *largeCart) error {
		cart.Steps++
		cart.Padding = strings.Repeat("x", 2000)
		return nil
	})
	return cart.Steps, err
}

// count is a durable value that only its keeper raises.
type count struct{ least, most uint64 }

// step returns whether the step was acknowledged.
func (c *count) step(r *run, what string, id int32, raise func() (uint64, error)) bool {
	value, err := raise()
	switch {
	case errors.Is(err, store.ErrOutcomeUnknown):
		c.most++
	case err != nil:
	case value <= c.least || value > c.most+1:
		r.failf("P12: the %s %d went to %d, after %d to %d steps", what, id, value, c.least, c.most)
	default:
		c.least, c.most = value, c.most+1
	}
	return err == nil
}

// keeper raises a cart and a counter by one, and takes a lock, whose tokens must grow.
func keeper(r *run, rng *rand.Rand) func() {
	id, isChecked := r.durable.ids.Add(1), false
	var cart, visits count
	var lastToken uint64
	return func() {
		r.durable.using.RLock()
		defer r.durable.using.RUnlock()
		if r.durable.removed {
			return
		}
		c, followsKill := pick(rng, r.apps...).client, r.durable.killsOfAll.Load() > 0
		sawCart := cart.step(r, "cart", id, func() (uint64, error) {
			return raiseCart(r.ctx, store.New[int32, largeCart](c, "cart", time.Hour), id)
		})
		sawVisits := visits.step(r, "counter", id, func() (uint64, error) {
			return store.NewCounter[int32](c, "visit", 0).Add(r.ctx, id, 1)
		})
		err := store.NewLock[int32](c, "job", 2*time.Second).TryDo(r.ctx, id, func(_ context.Context, token uint64) error {
			if token <= lastToken {
				r.failf("P12: the lock %d has the token %d, after %d", id, token, lastToken)
			}
			lastToken = token
			return nil
		})
		if !sawCart || !sawVisits || err != nil {
			return
		}
		r.figures.add(durableSteps, 3)
		if followsKill && !isChecked {
			isChecked = true
			r.durable.checked.Add(1)
			r.figures.add(survivedKillAll, 3)
		}
	}
}
