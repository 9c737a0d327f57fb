package single

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// Keeper keeps the epochs of a one-node cluster. Its calls may come from any
// number of goroutines.
//
// A change must be on disk before its caller continues, and a sync takes milliseconds.
// So changes are queued. One goroutine takes all that were queued since its last sync,
// applies them in order to a clone of the state, writes the clone once, publishes it and
// replies to all callers. Batches grow under load; there is no timer.
//
// INVARIANT: the published state is the one that a crash would bring back. After broken
// is set, a crash may bring back a newer one.
// INVARIANT: a batch that was not written leaves nothing in memory. The next intent would
// rely on a note that is not on disk.
type Keeper struct {
	published atomic.Pointer[state]
	noIntents error // why this node grants no intents at all; nil if it does
	ephemeral bool

	mu struct {
		sync.Mutex
		queue  []*change
		closed bool
		broken error // the first ErrUnknown of a write; never reset
	}
	wake chan struct{} // capacity 1: the queue has changes, or closed is set
	done chan struct{} // closed after the last batch
	save func(*state) error
	lock io.Closer
}

// change is a queued change with its result.
type change struct {
	apply func(*state) error
	err   error
	done  chan struct{} // closed when the caller may read err and the results of apply
}

func newKeeper(st *state, save func(*state) error, lock io.Closer, noIntents error) *Keeper {
	k := &Keeper{noIntents: noIntents, wake: make(chan struct{}, 1), done: make(chan struct{}), save: save, lock: lock}
	k.published.Store(st)
	go k.run()
	return k
}

// Cluster is the cluster's id: 32 hexadecimal digits, unless Options.ClusterID was set.
func (k *Keeper) Cluster() string { return k.published.Load().cluster }

// Node is the node's id.
func (k *Keeper) Node() string { return k.published.Load().node }

// Shards is the number of shards.
func (k *Keeper) Shards() uint32 { return k.published.Load().settings.shards }

// SessionTTL is the cluster's setting.
func (k *Keeper) SessionTTL() time.Duration { return k.published.Load().sessionTTL }

// LongestIntent is the maximum length of an intent. A longer bounded one cannot be noted.
func (k *Keeper) LongestIntent() time.Duration { return k.published.Load().longest }

// Session is the number of this start. Each start has a higher one.
func (k *Keeper) Session() shard.Session { return k.published.Load().session }

// State is the recorded state of a shard.
func (k *Keeper) State(s shard.ID) State { return k.published.Load().shards[s] }

// Raised is the current epoch of a shard that had the epoch from.
func (k *Keeper) Raised(s shard.ID, from shard.Epoch) shard.Epoch {
	return max(from, k.State(s).Epoch)
}

// Map is the shard map for clients. They reach this node at addr (host:port).
func (k *Keeper) Map(addr string) shard.Map {
	st := k.published.Load()
	m := shard.Map{
		Version: st.version, Cluster: st.cluster, Shards: st.settings.shards, Hash: shard.HashName,
		Ephemeral:  k.ephemeral,
		SessionTTL: st.sessionTTL.Milliseconds(),
		Nodes:      []shard.Node{{ID: st.node, Addr: addr, State: shard.Alive}},
		Owners:     make([]shard.Owner, len(st.shards)), // all of them node 0
		Epochs:     make([]shard.Epoch, len(st.shards)),
	}
	for i := range st.shards {
		m.Epochs[i] = st.shards[i].Epoch
	}
	return m
}

// Intents returns nil if this node may grant intents, or the reason why not.
func (k *Keeper) Intents() error {
	if k.noIntents != nil {
		return k.noIntents
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.mu.broken
}

// Note records that the shard may have intents of that kind in epoch e, and returns when
// that is on disk. The caller then adds the intent, if its gate and epoch still allow it.
//
// The error wraps ErrStale, ErrTooLong, ErrNoIntents, ErrNotWritten, ErrUnknown or
// ErrClosed: the caller must not rely on the note. If ctx ends first, Note returns its
// error, and the note may still be recorded. That is safe: a superfluous note costs a fence.
func (k *Keeper) Note(ctx context.Context, s shard.ID, e shard.Epoch, n Note) error {
	if k.noIntents != nil {
		return k.noIntents
	}
	return k.do(ctx, func(st *state) error { return st.note(s, e, n) })
}

// Raise moves the shard from the epoch from to a higher one, of at least atLeast, and
// returns it when it is on disk. Notes, doubt and closure stay: for the intents this is a
// planned move. The error wraps ErrStale, ErrEpochs, ErrNotWritten, ErrUnknown or
// ErrClosed. If ctx ends first, Raise returns its error, and the epoch may still rise; see
// State.
func (k *Keeper) Raise(ctx context.Context, s shard.ID, from, atLeast shard.Epoch) (shard.Epoch, error) {
	var to shard.Epoch
	err := k.do(ctx, func(st *state) (err error) {
		to, err = st.raise(s, from, atLeast)
		return err
	})
	if err != nil {
		return 0, err
	}
	return to, nil
}

// Fenced reports that the fence row was raised to token. That clears the shard's doubt of
// former epochs if it lies below. Fenced does not wait for the disk: a lost report costs
// one more fence after the next start.
func (k *Keeper) Fenced(s shard.ID, token uint64) {
	apply := func(st *state) error { st.fenced(s, token); return nil }
	_ = k.enqueue(&change{apply: apply, done: make(chan struct{})}) // lost if the Keeper is closed
}

// Quiet removes the notes of the shards, and returns when that is on disk.
//
// REQUIRES: the shards' gate is closed, they have neither intents nor doubts, their
// closure is over, and an `lw` that waits for a Note checks the gate again when it
// returns. Else: 1 lw notes · 2 Quiet removes the note · 3 lw adds its intent · 4 a crash
// leaves it without doubt.
//
// The error wraps ErrNotWritten, ErrUnknown or ErrClosed. After ErrUnknown, or the error
// of ctx, the notes may be removed: before its next intent a shard has to Note again.
func (k *Keeper) Quiet(ctx context.Context, shards []shard.ID) error {
	shards = slices.Clone(shards)
	return k.do(ctx, func(st *state) error { st.quiet(shards); return nil })
}

// Close completes the queued changes and releases the directory. Later changes get
// ErrClosed; a second Close does nothing.
func (k *Keeper) Close() error {
	k.mu.Lock()
	already := k.mu.closed
	k.mu.closed = true
	k.mu.Unlock()
	if already {
		<-k.done
		return nil
	}
	k.signal()
	<-k.done
	return k.lock.Close()
}

func (k *Keeper) do(ctx context.Context, apply func(*state) error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	c := &change{apply: apply, done: make(chan struct{})}
	if err := k.enqueue(c); err != nil {
		return err
	}
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (k *Keeper) enqueue(c *change) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.closed {
		return ErrClosed
	}
	if k.mu.broken != nil {
		return k.mu.broken
	}
	k.mu.queue = append(k.mu.queue, c)
	k.signal()
	return nil
}

func (k *Keeper) signal() {
	select {
	case k.wake <- struct{}{}:
	default: // run is already woken and will find the change
	}
}

func (k *Keeper) run() {
	defer close(k.done)
	for range k.wake {
		k.mu.Lock()
		batch, broken, closed := k.mu.queue, k.mu.broken, k.mu.closed
		k.mu.queue = nil
		k.mu.Unlock()
		if len(batch) > 0 {
			k.commit(batch, broken)
		}
		if closed { // enqueue rejects further changes
			return
		}
	}
}

// commit applies a batch, writes it and completes its changes. If broken is set, the
// changes were queued before the write that failed, and get its error.
func (k *Keeper) commit(batch []*change, broken error) {
	current := k.published.Load()
	next := current.clone()
	for _, c := range batch {
		c.err = c.apply(next)
	}
	err := broken
	if err == nil && !next.equal(current) {
		err = k.save(next)
	}
	if err != nil {
		// Each change of the batch fails, even one that had no effect or its own error: its
		// result may depend on an earlier change that is now lost.
		for _, c := range batch {
			c.err = err
		}
		if errors.Is(err, ErrUnknown) {
			k.mu.Lock()
			k.mu.broken = err
			k.mu.Unlock()
		}
	} else {
		k.published.Store(next)
	}
	for _, c := range batch {
		close(c.done)
	}
}
