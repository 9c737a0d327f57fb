package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/deps"
)

// sharedReads lets the calls of Get and GetMulti that miss the same key share what they wait for:
// loads, and the request that the server parks until another client has filled the key.
//
// INVARIANT: a reader gets only what was read after its call began.
//
//	1: R1 loads v0. 2: W commits v1, and is acknowledged. 3: R2 calls Get. It must not get v0, so
//	it does not join R1's load. It begins the next one, or joins it.
//
// INVARIANT: at most maxLoads loads of a key run at a time: the current one, and the next, which
// serves all readers that came before it began. Only a reader that has waited for MaxWait begins
// another one, because the loads under way may hang, and one that may not have another's result (Value.Unshared, unshare).
//
// INVARIANT: a reader never waits while it holds a load that it has not begun. Two calls of
// GetMulti could otherwise wait for each other.
//
// INVARIANT: a load ends before the call that has begun it returns, and its other readers then load again.
// The loader has the values of that call's context, which a framework may give to the next request:
//
//	1: Ann's Get begins a load, and Bob's joins it. 2: Ann times out, and her handler returns. 3: a request of another tenant
//	gets her context. 4: a hook of the pool finds that tenant there, and the load fills Ann's key with its row.
type sharedReads struct {
	path *readPath

	mu     sync.Mutex // guards everything below, and the fields of reader and sharedLoad that say so
	keys   map[string]*missedKey
	spare  *sync.Pool // of *missedKey; nobody keeps one beyond its hold of mu
	closed bool

	asks sync.WaitGroup // goroutines that wait for a parked request; Go is called under mu, and not after closed is set
}

const (
	maxLoads = 2
	// maxDirectLoads is for readers that expect nothing of the cache. They wait only if a key has a crowd of them.
	maxDirectLoads = 8
)

// missedKey is a key that readers of this client wait for.
type missedKey struct {
	readers  readerSet     // those without a result
	loads    []*sharedLoad // those whose loader has not returned
	asks     int           // how many requests for the key were parked
	asking   bool          // whether a request for the key is parked
	lease    *Lease        // for the next load, or nil
	hadCrowd bool          // its set may have grown, so it is not used again

	succession succession
}

// reader is one key that a call of Get or GetMulti wants, with its states in sharedReads:
//
//	Case waiting → loading:  it begins a load, or joins one.
//	Case loading → waiting:  the load had no result for other readers than its owner.
//	Case waiting → done:     the parked request brought a value.
//	Case loading → done:     the load has ended.
type reader struct {
	decision

	ctx            context.Context
	key            string
	place          int           // of the key in its call
	came           time.Time     // before its first request
	until          time.Time     // how long it waits for others; see maxLoads
	lease          time.Duration // the requested length of a lease
	budget         time.Duration // see hook.Read
	kind           string        // see WithKind
	source         *deps.Source  // of a typed read, or nil
	direct         bool          // its request takes no lease; see admission.Meter.Direct
	hurried        bool          // at until, it also leaves the load of another reader
	hasFixedLoader bool          // see hook.Read
	abandonsLoader bool          // see hook.Read
	needsRule      bool          // see hook.Read
	staysUntil     time.Time     // its likely departure, if it may be the heir of a lease; otherwise zero
	fillsAhead     bool          // it need not wait for the reply to its fill
	hit            *LeaseResult  // the result if it cannot load, or nil
	wake           chan struct{} // has room for one signal; the readers of one GetMulti share it

	// Guarded by sharedReads.mu.
	slot   int         // in its key's readerSet
	asks   int         // those of its key when it entered
	alone  bool        // begins a load at once, and shares it with nobody
	wait   bool        // whether another reader holds the lease, and may fill the key
	load   *sharedLoad // what it waits for, or nil
	asked  bool        // waits for the parked request, and has no signal yet
	result *outcome    // nil until it is done
}

// sharedLoad is one call of a loader.
type sharedLoad struct {
	owner *reader // the reader that brought the loader
	lease *Lease  // nil if the value must not be filled; used by the owner only
	token uint64  // of the lease, for other goroutines; 0 is none

	withoutCache bool // the owner could not ask the cache; used by the owner only

	abandonable, abandoned bool // see callLoader; used by the owner only

	// Guarded by sharedReads.mu.
	readers int       // how many wait for it
	began   time.Time // shortly before the loader was called; zero until then
	over    bool      // all readers have left, so the context has ended
	private bool      // its result is only for its owner
	ending  bool      // it has no result for its other readers, who are about to learn that; see sharedReads.expectEnd
}

// accepts reports whether the reader may have the result.
func (l *sharedLoad) accepts(r *reader) bool {
	isOpen := !l.over && !l.private && !l.owner.alone && (l.began.IsZero() || r.came.Before(l.began))
	return isOpen && !r.alone && r.source.SharesLoads(l.owner.source)
}

// outcome is the result of a load or of a parked request.
type outcome struct {
	v       Value
	err     error
	decoded any           // see base.Result
	took    time.Duration // the time in the loader
	filled  bool          // v is from the cache, where another client has stored it
	skipped bool          // the reader could have refreshed its hit, but enough loads are running
	copied  bool          // several readers get it, so each makes its own copy
	// uncached means that neither v nor a value that is made from it may be filled.
	uncached bool

	by *reader // the reader that brought the loader; nil if the parked request brought the outcome

	// own means that the outcome concerns only the owner: its context had ended when the load
	// failed, or its loader did not return.
	own      bool
	exited   bool // the loader panicked, or called runtime.Goexit
	panicked any
}

// signal makes the reader look for the next thing to do.
func (r *reader) signal() {
	r.asked = false
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// enter registers a reader. lease is the one that it was granted, or nil.
func (s *sharedReads) enter(r *reader, lease *Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.keys[r.key]
	if k == nil {
		if s.keys == nil {
			s.keys = make(map[string]*missedKey)
			s.spare = new(sync.Pool) // apart from the client, which the runtime's list of pools would keep alive
		}
		k = s.newKey()
		s.keys[r.key] = k
	}
	k.readers.add(r)
	k.hadCrowd = k.hadCrowd || k.readers.len() > 1
	r.asks = k.asks
	k.grant(lease)
}

// newKey returns the state of a key without readers and loads.
func (s *sharedReads) newKey() *missedKey {
	if k, ok := s.spare.Get().(*missedKey); ok {
		*k = missedKey{readers: k.readers, loads: k.loads}
		return k
	}
	return new(missedKey)
}

// grant keeps a lease for the next load. Only the one with the highest token can be valid.
func (k *missedKey) grant(lease *Lease) {
	if lease != nil && (k.lease == nil || lease.Token > k.lease.Token) {
		k.lease = lease
	}
}

// next returns the result of a reader, or a load that the reader must run at once. If it returns
// neither, the reader waits for its signal.
func (s *sharedReads) next(r *reader) (*outcome, *sharedLoad) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.advance(r, time.Now(), true)
	return r.result, l
}

// nextOf is next for the readers of one call. It returns those that have a result, and those that have
// not. Without mayAsk it starts no parked request.
func (s *sharedReads) nextOf(readers []*reader, mayAsk bool) (done, waiting []*reader, loads []*sharedLoad) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	waiting = readers[:0]
	for _, r := range readers {
		if l := s.advance(r, now, mayAsk); l != nil {
			loads = append(loads, l)
		}
		if r.result != nil {
			done = append(done, r)
		} else {
			waiting = append(waiting, r)
		}
	}
	clear(readers[len(waiting):])
	return done, waiting, loads
}

// advance finds something to wait for, or returns a load that the reader must run.
func (s *sharedReads) advance(r *reader, now time.Time, mayAsk bool) *sharedLoad {
	late := !now.Before(r.until)
	if late && r.hurried && r.result == nil && (r.load == nil || r.load.owner != r) {
		if r.load != nil {
			r.load.leave()
		}
		r.load, r.alone = nil, true
	}
	if r.result != nil || r.load != nil || r.asked && !late {
		return nil
	}
	k := s.keys[r.key]
	r.alone = r.alone || k.isolates(r)
	mayLoad := r.alone || late || len(k.loads) < maxLoads || r.direct && len(k.loads) < maxDirectLoads
	switch {
	case k.lease != nil && mayLoad && !late && k.leftToHeir(r):
		return nil
	case k.lease != nil && mayLoad:
		return k.begin(r)
	case r.hit != nil && !mayLoad:
		k.give(r, &outcome{skipped: true})
		s.tidy(r.key, k)
		return nil
	}
	for _, l := range k.loads {
		if l.accepts(r) {
			l.join(r)
			return nil
		}
	}
	switch {
	case r.wait && !r.alone && !late:
		if mayAsk && !k.asking {
			s.ask(k, r)
		}
		r.asked = k.asking
	case mayLoad:
		return k.begin(r)
	}
	return nil
}

// isolates reports whether a private load shows that a reader would wait for others in vain. A load without a lease says
// nothing about the fill by the lease's holder:
//
//	1: readers wait for the holder. 2: one reply is late, so its reader loads without markers. 3: all others load too.
func (k *missedKey) isolates(r *reader) bool {
	awaitsFill := r.wait && k.lease == nil
	return slices.ContainsFunc(k.loads, func(l *sharedLoad) bool { return l.private && (l.token != 0 || !awaitsFill) })
}

// begin returns a new load for r and all other readers that wait. It takes the key's lease if there is
// one.
func (k *missedKey) begin(r *reader) *sharedLoad {
	l := &sharedLoad{owner: r, lease: k.lease, withoutCache: k.lease == nil && r.event.Cause == MissUnavailable}
	if k.lease != nil {
		l.token, k.lease = k.lease.Token, nil
	}
	k.loads = append(k.loads, l)
	l.join(r)
	for other := range k.readers.all() {
		if other.load == nil && l.accepts(other) {
			l.join(other)
		}
	}
	return l
}

func (l *sharedLoad) join(r *reader) {
	r.load = l
	l.readers++
}

// leave undoes join.
func (l *sharedLoad) leave() {
	l.readers--
	l.over = l.readers == 0
}

// begun marks loads as begun, right before their loader runs. Readers that come later do not join them.
func (s *sharedReads) begun(loads ...*sharedLoad) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, l := range loads {
		l.began = now
	}
}

// unshare makes running loads private, because their result may depend on their caller. The other readers of its keys leave it, and
// begin their own loads at once, unless they wait for a fill; see isolates.
//
//	1: Ann and Bob read the same key. 2: Ann's loader reads a table with row security. 3: Bob must not get her rows.
func (s *sharedReads) unshare(loads []*sharedLoad) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range loads {
		k := s.keys[l.owner.key]
		if k == nil || l.private || !slices.Contains(k.loads, l) {
			continue
		}
		l.private = true
		for r := range k.readers.all() {
			if r.load == l && r != l.owner {
				r.load = nil
				l.leave()
			}
			if r.load == nil {
				r.alone = r.alone || k.isolates(r)
				r.signal()
			}
		}
	}
}

// isPrivate reports whether a load was unshared. Its result must not be filled then.
func (s *sharedReads) isPrivate(l *sharedLoad) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return l.private
}

// finish gives the outcome of a load to its readers.
func (s *sharedReads) finish(l *sharedLoad, out *outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.keys[l.owner.key]
	k.loads = slices.DeleteFunc(k.loads, func(o *sharedLoad) bool { return o == l })
	k.succession.noteEnd(l, out)
	out.by = l.owner
	served := 0
	for r := range k.readers.all() {
		switch {
		case r.load != nil && r.load != l:
			continue
		case r.load == nil && !l.accepts(r):
		case out.own && r != l.owner:
			r.load = nil
		case out.v.Unshared != nil && r != l.owner:
			r.load, r.alone = nil, true
		default:
			k.give(r, out)
			served++
			if r != l.owner {
				s.path.stats.shared.Add(1)
			}
		}
		r.signal()
	}
	out.copied = served > 1
	s.tidy(l.owner.key, k)
}

func (k *missedKey) give(r *reader, out *outcome) {
	r.result = out
	k.readers.remove(r)
}

// leave removes a reader whose context has ended. It returns false if the reader must go on waiting: it has a result, or its own load
// is cancelled. That load then ends soon.
func (s *sharedReads) leave(r *reader) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.result != nil {
		return false
	}
	if l := r.load; l != nil {
		l.leave()
		if r == l.owner {
			return false
		}
	}
	k := s.keys[r.key]
	k.readers.remove(r)
	k.replaceHeir(r)
	s.tidy(r.key, k)
	return true
}

// tidy removes the state of a key that nobody wants any more.
func (s *sharedReads) tidy(key string, k *missedKey) {
	if k.readers.len() > 0 {
		return
	}
	s.path.postRelease(k.lease)
	k.lease = nil
	if len(k.loads) > 0 || k.asking {
		return
	}
	delete(s.keys, key)
	if !k.hadCrowd {
		s.spare.Put(k)
	}
}

// ask starts a request that the server parks until another client has filled the key. It does not
// end with the reader that started it, so a key never has more than one.
func (s *sharedReads) ask(k *missedKey, r *reader) {
	if s.closed {
		k.give(r, &outcome{err: ErrClosed})
		s.tidy(r.key, k)
		return
	}
	k.asking = true
	k.asks++
	o := LeaseOptions{Length: r.lease, Wait: time.Until(r.until), CanFence: s.path.o.Fencer != nil}
	ctx, key, budget := s.path.router.Context(), r.key, r.budget
	s.asks.Go(func() {
		if budget > 0 { // the wait goes on in steps, as long as the node ends each one in time
			o.Wait = min(o.Wait, budget)
			step, cancel := context.WithCancel(ctx)
			defer cancel()
			defer time.AfterFunc(2*budget, cancel).Stop()
			ctx = step
		}
		sent := time.Now()
		res, err := s.path.waitRead(ctx, key, o, flagsValue, s.path.o.RequestTimeout)
		s.asked(key, sent, &res, err)
	})
}

// asked gives the result of the parked request to the readers that came before it was sent. Later
// ones ask again: the value may have been replaced while the reply was on its way.
func (s *sharedReads) asked(key string, sent time.Time, res *LeaseResult, err error) {
	var failed error
	if s.path.router.Context().Err() != nil {
		failed = ErrClosed
	} else if err != nil && !cutShort(err) {
		failed = s.path.bypassAllowed(context.Background(), err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.keys[key]
	k.asking = false
	if err == nil && res.Status == Leased {
		k.grant(&res.Lease) // tidy releases it if nobody is left
	}
	out := &outcome{v: Value{Data: res.Value, Flags: res.Flags}, filled: true}
	if failed != nil {
		out = &outcome{err: failed}
	}
	served := 0
	for r := range k.readers.all() {
		cameBefore := r.came.Before(sent) || r.asks < k.asks // a simulated clock does not advance between the two
		switch {
		case r.load != nil, r.alone:
			continue
		case failed != nil, err == nil && res.Status == Hit && cameBefore:
			k.give(r, out)
			served++
		case err != nil, res.Status == UseSource:
			r.wait = false
		}
		r.signal()
	}
	out.copied = served > 1
	s.tidy(key, k)
}

// close waits until no request is parked. The connections are already closed.
func (s *sharedReads) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.asks.Wait()
}

// heldLease names a lease of Get or GetMulti.
type heldLease struct {
	key   string
	token uint64
}

// leases returns the leases of the loads under way, and those that wait for a load.
func (s *sharedReads) leases() (list []heldLease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, k := range s.keys {
		if k.lease != nil {
			list = append(list, heldLease{key, k.lease.Token})
		}
		for _, l := range k.loads {
			if l.token != 0 {
				list = append(list, heldLease{key, l.token})
			}
		}
	}
	return list
}
