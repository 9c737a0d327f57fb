package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/protocol"
)

// Announce adds keys to a running update. ctx is the context of its write function, or is derived from it. It is for keys that
// are known only inside the transaction, such as the id of a new row, or the category of a row that it changes:
//
//	err := c.Update(ctx, keys, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
//		category, err := queries.New(tx).SetPrice(ctx, id, price)
//		if err != nil {
//			return err
//		}
//		return client.Announce(ctx, "category:"+category)
//	}))
//
// The fence opens the intents between the end of the write and COMMIT. The transaction keeps its locks for that long, so
// give Update the keys that are known in advance. If the fence cannot open or check an intent at once, it rolls back, and
// Update calls the write function again, with intents on all keys known so far.
//
// It returns an error if ctx belongs to no update, or if the write has ended. With cache.New, use Cache.Announce.
func Announce(ctx context.Context, keys ...string) error {
	a := attemptOf(ctx)
	if a == nil {
		return errNoUpdate
	}
	given := retain.Strings(keys)
	all := given
	if resolver := a.path.caches.KeyResolver(nil); resolver != nil {
		var err error
		if all, err = resolver.Announce(ctx, given); err != nil {
			return err
		}
	}
	return a.announce(all, given)
}

// Announce implements hook.Writes.
func (w *writePath) Announce(ctx context.Context, keys []string) error {
	a := attemptOf(ctx)
	if a == nil {
		return errNoUpdate
	}
	return a.announce(keys, nil)
}

var errNoUpdate = errors.New("leasecache: keys were announced outside of an update")

// announce keeps the keys. lowLevel are those of them that the program has spelled itself.
func (a *attempt) announce(keys, lowLevel []string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.accepts {
		return errors.New("leasecache: keys were announced after the write, or to a fence that does not accept them")
	}
	for _, key := range keys {
		a.keys = append(a.keys, key)
		a.unfillable.Store(key, true)
	}
	a.lowLevel = append(a.lowLevel, lowLevel...)
	return nil
}

// spareDurable changes the commits of the keys that only typed caches have named, so that they leave durable values.
func (a *attempt) spareDurable(commits []*protocol.Request) {
	a.mu.Lock()
	lowLevel := slices.Sorted(slices.Values(a.lowLevel))
	a.mu.Unlock()
	for _, r := range commits {
		_, isLowLevel := slices.BinarySearch(lowLevel, string(r.Key))
		r.OnlyRows = !isLowLevel
	}
}

// OnlyAnnounced allows an update without keys. Its write function must announce at least one; otherwise it is rolled back
// with ErrInvalid.
func OnlyAnnounced() UpdateOption { return func(o *updateOptions) { o.keysDue = beforeCommit } }

// MayAnnounce is OnlyAnnounced for a transaction manager, which makes each writing transaction an update. A function that announces
// no key is committed too. It sends nothing to the cache, and so works in an outage. Of the two options, the last one counts.
//
// The function is a write function all the same:
//
//   - It may run again, and a handler that does so finds its request's body empty. Its time is limited, and its misses share no
//     loads.
//   - It does not suit a transaction that only reads: the fence lifts READ ONLY, and WriteVia fails on a standby.
//   - Its isolation level is that of sqlfence.Options. For another one, use a second fence. On PostgreSQL, sqlfence's WriteVia
//     also takes a transaction that the manager begins.
//   - A transaction that commits independently needs its own Update, and a context without the outer transaction. Any inner
//     Update commits by itself, and waits in vain for rows that the outer one has locked. After its commit, the outer function is
//     not repeated, and each of its errors is an unknown outcome.
//
// No loader may use the transaction. If one takes a value that the function has added to the context, its result is neither
// cached nor shared. The client only lessens the harm of two other mistakes:
//
//   - A loader finds the transaction elsewhere, as in gin's context or a struct. It fills no announced key, and if the function
//     fails, the client invalidates what such loaders have filled. A loader that also calls a fence's counts as the fence's.
//   - An invalidation of a typed cache, or an inner Update, comes before the commit. The client invalidates again afterwards. It
//     does not repeat the low-level Invalidate, InvalidateTag and FlushPrefix, which may name sessions.
//
// Readers may get the wrong value until then. It stays after a crash, after a loader has read an old snapshot, after a savepoint
// is rolled back, and in a transaction outside of Update.
func MayAnnounce() UpdateOption { return func(o *updateOptions) { o.keysDue = notAtAll } }

// keysDue says when an update must have a key or a tag.
type keysDue int

const (
	atTheCall keysDue = iota
	beforeCommit
	notAtAll
)

// attempt is one run of the write function of an update, with the keys that the function announces.
type attempt struct {
	path      *writePath
	length    time.Duration // of the intents
	keysDue   keysDue
	marks     *marks
	outer     *attempt // of the write function that has called Update, or nil
	aftermath aftermath
	given     atomic.Pointer[context.Context] // to the write function, while that runs
	// unfillable has the announced keys until the attempt has ended. Loads must not wait for mu, which is held while intents are opened.
	unfillable sync.Map

	mu       sync.Mutex
	accepts  bool     // the fence will open the intents of further keys
	keys     []string // all announced keys
	list     []Intent // the intents that were opened on them
	lowLevel []string // the keys of the update that the program has spelled itself, announced or not
}

type attemptKey struct{}

// attemptOf returns the attempt of the innermost write function, or nil.
func attemptOf(ctx context.Context) *attempt {
	a, _ := ctx.Value(attemptKey{}).(*attempt)
	return a
}

// isAnnounced reports whether this write function, or one around it, still runs and has announced a client's key. Such a key has
// no intent yet, so its own loader must not fill it:
//
//	U21. 1: W writes v1, and announces it. 2: its loader finds the transaction in its context, and fills v1. 3: W crashes.
func (a *attempt) isAnnounced(by *writePath, key string) bool {
	if a == nil {
		return false
	}
	_, found := a.unfillable.Load(key)
	return found && a.path == by || a.outer.isAnnounced(by, key)
}

// end finishes an attempt, after the write function has returned and its intents have ended.
func (a *attempt) end(ctx context.Context, mayHaveCommitted, mayHaveFailed bool) {
	a.unfillable.Clear()
	a.given.Store(nil)
	a.aftermath.end(ctx, mayHaveCommitted, mayHaveFailed)
}

// AcceptAnnounced allows Announce to add keys. A fence calls it when it begins a transaction, and must call OpenAnnounced
// before COMMIT. It returns false if the intents do not belong to an Update.
func (in Intents) AcceptAnnounced() bool {
	a := in.attempt
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.accepts = true
	return true
}

// OpenAnnounced opens the intents on the announced keys. It returns them for the fence, which must check the rows of their
// Guards in the transaction, at top level, before it sends COMMIT. Without announced keys there are no Guards.
//
// The transaction holds locks already, so the fence must not wait for those rows: a recoverer or another writer may wait
// for it. If a row is locked, it rolls back and returns a Conflict. After an error of OpenAnnounced, it rolls back and
// returns that error.
func (in Intents) OpenAnnounced(ctx context.Context) (Intents, error) {
	a := in.attempt
	if a == nil {
		return Intents{}, nil
	}
	in.markTokensRead()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.accepts = false
	if rest := a.unopened(in); len(rest) > 0 {
		// One attempt: the next one of Update waits for the cache without holding locks.
		list, _, err := a.path.beginAll(ctx, rest, IntentOptions{Length: a.length}, &updateOptions{})
		// A new client's question about the fence may have waited for this transaction's connection.
		hasNoFence := errors.Is(err, fencing.ErrNoFence) && !base.IsContextEnd(err)
		if err != nil && (isRejected(err) || hasNoFence || ctx.Err() != nil) {
			return Intents{}, RolledBack(err)
		}
		if err != nil {
			return Intents{}, Conflict(err)
		}
		a.list = append(a.list, list...)
		if in.cluster != "" && list[0].Cluster != in.cluster {
			return Intents{}, Conflict(fmt.Errorf("%w: the server changed from cluster %s to cluster %s", ErrIntentUnavailable, in.cluster, list[0].Cluster))
		}
	}
	if len(a.list) > 0 {
		return newIntents(slices.Clone(a.list), nil)
	}
	if len(in.guards) == 0 && in.missed == nil && a.keysDue != notAtAll {
		return Intents{}, RolledBack(fmt.Errorf("%w: the update has no keys, and its write function announced none", ErrInvalid))
	}
	return Intents{}, nil
}

// unopened returns the announced keys that have no intent. Keys that the caller writes without the cache need none.
func (a *attempt) unopened(in Intents) (rest []string) {
	if len(a.keys) == 0 {
		return nil
	}
	covered := make(map[string]bool, len(a.keys))
	for _, key := range in.keys() {
		covered[key] = true
	}
	for i := range a.list {
		covered[a.list[i].Key] = true
	}
	for _, key := range a.keys {
		if !covered[key] {
			rest, covered[key] = append(rest, key), true
		}
	}
	return rest
}

// withAnnounced returns all intents of an attempt of Update.
func (in Intents) withAnnounced() Intents {
	a := in.attempt
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.list) > 0 {
		in.list = slices.Concat(in.list, a.list)
	}
	return in
}

// allKeys adds the announced keys to those of the next attempt.
func (in Intents) allKeys(keys []string) []string {
	a := in.attempt
	a.mu.Lock()
	defer a.mu.Unlock()
	keys = slices.Concat(keys, a.keys)
	slices.Sort(keys)
	return slices.Compact(keys)
}

// dropAnnounced returns the requests that invalidate the announced keys without an intent, after a write that failed before the
// fence could open one. The server drops a value if it does not know the nonce.
func (in Intents) dropAnnounced(o writeOutcome) (reqs []*protocol.Request) {
	if !o.mayHaveWritten() {
		return nil
	}
	a := in.attempt
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, key := range a.unopened(in) {
		reqs = append(reqs, pendingEntry{nonce: newNonce()}.request(rowKey(key)))
	}
	return reqs
}

// doubtAnnounced opens the missing intents on announced keys after a write of unknown outcome, and leaves them open. The
// fence did not get that far: a part of the transaction was committed before its end, for example by DDL in MySQL.
func (w *writePath) doubtAnnounced(ctx context.Context, in Intents) {
	a := in.attempt
	a.mu.Lock()
	defer a.mu.Unlock()
	rest := a.unopened(in)
	if len(rest) == 0 {
		return
	}
	ctx, cancel := w.settleContext(ctx)
	defer cancel()
	if _, _, err := w.beginAll(ctx, rest, IntentOptions{Length: a.length}, &updateOptions{}); err != nil {
		for _, key := range rest {
			w.invalidateLater(rowKey(key), pendingEntry{nonce: newNonce(), doubt: a.length})
		}
	}
}
