package client

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
)

// MultiLoader reads many keys from the database at once, in one snapshot. The rules of
// Loader apply. A key that is missing in the map has no value. After an error the map is
// ignored, unless the error is LoadErrors.
//
// It is low level, like GetMulti. The recommended form is cache.NewBatch with sqlfence.Load.
type MultiLoader func(ctx context.Context, keys []string) (map[string]Value, error)

// LoadErrors is the error of a MultiLoader that has failed for some keys only. Those keys get their errors, and the
// others get their values from the loader's map. Do not wrap it: a wrapped LoadErrors counts as a failure for all keys.
type LoadErrors map[string]error

func (e LoadErrors) Error() string {
	text := fmt.Sprintf("%d keys cannot be loaded", len(e))
	if keys := slices.Sorted(maps.Keys(e)); len(keys) > 0 {
		text += fmt.Sprintf("; %s: %v", keys[0], e[keys[0]])
	}
	return text
}

// Result is the result of GetMulti for one key.
type Result struct {
	Value Value
	Err   error // nil, ErrNotFound, or the reason why the key could not be read
}

// GetMulti is Get for many keys. It reads all of them at once, and calls load once for
// all that must be read from the database. Only then does it wait for the keys that other
// readers are loading, because two calls that hold leases could wait for each other. It
// calls load again for those that did not arrive. It shares loads with other calls as Get
// does, but load runs with ctx, and GetMulti returns after it.
//
// The map has a Result for every key. The error is nil if each key has a value or
// ErrNotFound; otherwise it is one of the errors in the map.
//
// GetMulti is low level. The recommended way to read many values is GetMany of a cache from cache.New or
// cache.NewBatch.
func (c *Client) GetMulti(ctx context.Context, keys []string, load MultiLoader, opts ...GetOption) (map[string]Result, error) {
	keys = distinct(keys)
	m := multi{c: c, load: load, o: c.getOptions(opts), keys: len(keys)}
	defer m.leave() // if the loader panics
	if began := c.clock(); !began.IsZero() {
		defer m.observed(ctx, began)
	}
	m.readAll(ctx, keys)
	for first := true; ; first = false {
		loads := m.next(!first)
		switch {
		case len(loads) > 0:
			m.loadAll(ctx, loads)
		case len(m.readers) == 0:
			return m.all(), m.err
		case !first && !m.wait(ctx):
			for _, r := range m.readers {
				m.done(r.key, Value{}, ctx.Err(), ReadFailed)
			}
			return m.all(), m.err
		}
	}
}

// multi is one call of GetMulti.
type multi struct {
	c       *Client
	load    MultiLoader
	o       getOptions
	keys    int
	out     map[string]Result // see all
	err     error             // the first failure
	readers []*reader         // the keys without a result
	wake    chan struct{}     // of the readers

	results [readResults]int // how many keys have each result
}

// all returns the map of the results. It is made when the first one arrives, so that its memory is in the processor's
// cache, and no work for the garbage collector while the call waits.
func (m *multi) all() map[string]Result {
	if m.out == nil {
		m.out = make(map[string]Result, m.keys)
	}
	return m.out
}

// hit is done for a plain hit. It does not copy the value from function to function.
func (m *multi) hit(key string, rep *conn.Reply) {
	m.all()[key] = Result{Value: Value{Data: rep.Value, Flags: rep.Flags, Cached: true}}
	m.results[ReadHit]++
}

func (m *multi) done(key string, v Value, err error, from ReadResult) {
	m.all()[key] = Result{Value: v, Err: err}
	m.results[from]++
	if m.err == nil && err != nil && !errors.Is(err, ErrNotFound) {
		m.err = err
	}
}

// observed tells the observers how many keys had each result.
func (m *multi) observed(ctx context.Context, began time.Time) {
	took := time.Since(began)
	for result, keys := range m.results {
		if keys > 0 {
			m.c.observers.Load().read(ctx, ReadEvent{Result: ReadResult(result), Kind: m.o.kind, Keys: keys, Duration: took})
		}
	}
}

// readAll reads keys from their owners all at once.
func (m *multi) readAll(ctx context.Context, keys []string) {
	c := m.c
	if m.o.source {
		now := time.Now()
		for _, key := range sorted(keys) {
			res, err := c.sourceResult(ctx)
			m.answered(ctx, key, now, &res, err)
		}
		return
	}
	read := m.o.read(c.o.Fencer != nil)
	r := c.readRequest("", &read, flagsValue)
	if !c.mayList(&read, len(keys)) {
		m.readEach(ctx, sorted(keys), r, c.o.RequestTimeout)
		return
	}
	var w route
	limit := c.leaveTime(ctx, r, c.o.RequestTimeout, &w)
	end := time.Now().Add(limit)
	s := lists{m: m, ctx: ctx, req: r, limit: limit, until: w.until}
	s.read(keys)
	if len(s.rest) > 0 {
		m.readEach(ctx, s.rest, r, max(time.Until(end), 0))
	}
	slices.SortFunc(m.readers, func(a, b *reader) int { return strings.Compare(a.key, b.key) })
}

// readEach reads keys by an lg for each, with the flags of r.
func (m *multi) readEach(ctx context.Context, keys []string, r *protocol.Request, limit time.Duration) {
	c := m.c
	items := make([]item, len(keys))
	text := []byte(strings.Join(keys, ""))
	for i, key := range keys {
		items[i] = item{req: r, key: text[:len(key):len(key)], late: orphanedLease}
		text = text[len(key):]
	}
	sent := time.Now()
	c.doAll(ctx, readLane, items, limit, nil)
	for i, key := range keys {
		it := &items[i]
		var res LeaseResult
		err := it.err
		if err == nil {
			res, err = leaseResult(it.on, key, &it.rep, sent)
		}
		m.answered(ctx, key, sent, &res, err)
	}
}

// answered handles the result of the first request for a key, which was sent after the given time.
func (m *multi) answered(ctx context.Context, key string, sent time.Time, res *LeaseResult, err error) {
	if err == nil && res.Status == Hit && (!res.Won || m.c.keeps(&m.o, res)) {
		v, err := m.c.hit(res.Value, res.Flags, res.Stale)
		m.done(key, v, err, cached(res.Stale))
		return
	}
	if m.wake == nil {
		m.wake = make(chan struct{}, 1)
	}
	m.missed(m.c.newReader(ctx, key, sent, &m.o, m.wake), *res, err)
}

// missed is Client.missed with its own copy of res, so that a hit needs no memory for it.
func (m *multi) missed(r *reader, res LeaseResult, err error) {
	lease, err := m.c.missed(r, &res, err)
	if err != nil {
		m.done(r.key, Value{}, err, ReadFailed)
		return
	}
	m.c.reads.enter(r, lease)
	m.readers = append(m.readers, r)
}

// next collects the results that have arrived, and returns the loads that this call must run.
func (m *multi) next(mayAsk bool) []*sharedLoad {
	done, waiting, loads := m.c.reads.nextOf(m.readers, mayAsk)
	m.readers = waiting
	for _, r := range done {
		v, err := m.c.take(r, r.result)
		m.done(r.key, v, err, r.source(&v, err))
	}
	return loads
}

// wait returns when a reader may have a result or a load to run, or false when ctx has ended.
func (m *multi) wait(ctx context.Context) bool {
	var late <-chan time.Time
	if left := time.Until(m.readers[0].until); left > 0 {
		timer := time.NewTimer(left)
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-m.readers[0].wake:
	case <-late:
	case <-ctx.Done():
		return false
	}
	return true
}

func (m *multi) leave() {
	for _, r := range m.readers {
		m.c.reads.leave(r)
	}
}

// loadAll loads keys, and ends all their leases, by a fill or a release, even if the loader
// panics.
func (m *multi) loadAll(ctx context.Context, loads []*sharedLoad) {
	c := m.c
	outs := make([]outcome, len(loads))
	for i := range outs {
		outs[i] = outcome{own: true, exited: true}
	}
	ends := endings{c: c, kind: m.o.kind}
	defer func() {
		for i, l := range loads {
			if outs[i].exited {
				ends.release(l.lease)
			}
		}
		ends.send(ctx)
		for i, l := range loads {
			c.reads.finish(l, &outs[i])
		}
	}()
	var keys []string
	var leases []*Lease
	for _, l := range loads {
		if l.lease != nil && l.lease.Doubt && !c.fenceForRead(ctx, l.lease) {
			ends.release(l.lease)
			l.lease = nil
		}
		if l.lease == nil {
			c.stats.bypasses.Add(1)
		} else {
			leases = append(leases, l.lease)
		}
		keys = append(keys, l.owner.key)
	}
	c.stats.loads.Add(1)
	load := m.load
	if list := c.observers.Load(); list != nil {
		load = list.loadMulti(load)
	}
	c.reads.begun(loads...)
	extended := c.extend(ctx, leases...)
	defer extended.stop()
	values, err := load(c.reads.markLoading(ctx, loads...), keys)
	extended.stop()
	if err != nil {
		c.stats.loadErrors.Add(1)
	}
	some, inPart := err.(LoadErrors)
	for i, l := range loads {
		if inPart {
			err = some[l.owner.key]
		}
		if l.lease != nil && c.reads.isPrivate(l) {
			c.uncacheable.add(l.owner.key)
			ends.release(l.lease)
			l.lease = nil
		}
		v, found := values[l.owner.key]
		switch out := &outs[i]; {
		case err != nil:
			*out = outcome{err: err, own: ctx.Err() != nil}
			ends.release(l.lease)
		case !found:
			*out = outcome{err: ErrNotFound}
			if c.o.NegativeTTL > 0 {
				ends.fill(l.lease, nil, FillOptions{TTL: c.o.NegativeTTL, Flags: negativeFlag}, nil)
			} else {
				ends.release(l.lease)
			}
		default:
			m.loaded(l.lease, v, out, &ends)
		}
	}
}

func (m *multi) loaded(lease *Lease, v Value, out *outcome, ends *endings) {
	if err := checkValue(&v); err != nil {
		*out = outcome{err: err}
		ends.release(lease)
		return
	}
	v.Cached, v.Stale = false, false
	*out = outcome{v: v}
	if !v.cacheable() {
		if lease != nil {
			m.c.uncacheable.add(lease.Key)
		}
		ends.release(lease)
		return
	}
	ends.fill(lease, v.Data, FillOptions{TTL: v.TTL, Flags: v.Flags, Tags: v.Tags}, func(stored bool, failure error) {
		if out.v.Cached = stored; failure != nil {
			*out = outcome{err: failure}
		}
		if errors.Is(failure, ErrInvalid) {
			ends.releaseNow(lease)
		}
	})
}

// endings are the fills and releases of one batch of leases, which are sent together.
type endings struct {
	c    *Client
	kind string
	list []ending
}

type ending struct {
	req  *protocol.Request
	fill bool
	then func(stored bool, failure error) // gets the outcome of a fill; may be nil
}

func (e *endings) release(lease *Lease) {
	if lease == nil || lease.expired() {
		return
	}
	e.c.stats.givenBack.Add(1)
	e.list = append(e.list, ending{req: releaseRequest(lease.Key, lease.Token)})
}

// releaseNow releases a lease whose fill the protocol cannot carry.
func (e *endings) releaseNow(lease *Lease) {
	if lease.expired() {
		return
	}
	e.c.stats.givenBack.Add(1)
	e.c.post(releaseRequest(lease.Key, lease.Token))
}

func (e *endings) fill(lease *Lease, data []byte, o FillOptions, then func(bool, error)) {
	if lease == nil {
		return
	}
	o.Fenced = lease.Doubt
	e.list = append(e.list, ending{req: e.c.fillRequest(lease.Key, data, lease, &o), fill: true, then: then})
}

// send sends everything at once. While the caller's context lasts, it waits for the replies.
func (e *endings) send(ctx context.Context) {
	if len(e.list) == 0 {
		return
	}
	if ctx.Err() != nil {
		for _, end := range e.list {
			e.c.post(end.req)
		}
		return
	}
	items := make([]item, len(e.list))
	for i := range e.list {
		items[i].req = e.list[i].req
	}
	e.c.doAll(ctx, readLane, items, e.c.o.RequestTimeout, nil)
	for i, end := range e.list {
		err := items[i].err
		if ctx.Err() != nil && unsent(err) {
			e.c.post(end.req)
			continue
		}
		if err == nil {
			err = end.outcome(e.c, items[i].on, &items[i].rep)
		}
		if end.fill {
			if failure := e.c.filled(end.req, e.kind, err); end.then != nil {
				end.then(err == nil, failure)
			}
		} else if err != nil {
			e.c.stats.errors.Add(1)
		}
	}
}

func (e *ending) outcome(c *Client, on *conn.Conn, rep *conn.Reply) error {
	if e.fill {
		return c.fillError(on, e.req, rep)
	}
	return endError(on, rep)
}

var distinctSeed = maphash.MakeSeed()

// distinct returns keys without repetitions, in any order. The result may be keys itself.
func distinct(keys []string) []string {
	if len(keys) <= conn.MaxBatch && !repeats(keys) {
		return keys
	}
	return slices.Compact(sorted(keys))
}

// repeats reports whether one of at most maxBatch keys occurs twice. Unlike a map or a sorted copy, it needs no
// memory.
func repeats(keys []string) bool {
	const slots = 2 * conn.MaxBatch
	var table [slots]uint16 // the index of a key, plus 1
	for i, key := range keys {
		at := maphash.String(distinctSeed, key) % slots
		for ; table[at] != 0; at = (at + 1) % slots {
			if keys[table[at]-1] == key {
				return true
			}
		}
		table[at] = uint16(i + 1)
	}
	return false
}

// sorted returns a sorted copy.
func sorted(keys []string) []string {
	keys = slices.Clone(keys)
	slices.Sort(keys)
	return keys
}
