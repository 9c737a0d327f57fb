package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/distinct"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/internal/reserved"
)

// MultiLoader reads many keys from the database at once, in one snapshot. The rules of
// Loader apply. A key that is missing in the map has no value. After an error the map is
// ignored, unless the error is LoadErrors.
//
// Most programs use cache.NewBatch instead.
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
// The recommended way to read many values is GetMany of a cache from cache.New or
// cache.NewBatch.
func (c *Client) GetMulti(ctx context.Context, keys []string, load MultiLoader, opts ...GetOption) (map[string]Result, error) {
	o := c.reads.getOptions(opts)
	keys, _ = distinct.Keys(keys)
	return c.reads.getMulti(ctx, keys, load.inOrder, &o)
}

// inOrder is the loader as a base.Loader.
func (load MultiLoader) inOrder(ctx context.Context, keys []string) ([]base.Result, error) {
	values, err := load(ctx, slices.Clone(keys)) // it may sort them
	failed, inPart := err.(LoadErrors)
	if err != nil && !inPart {
		return nil, err
	}
	results := make([]base.Result, len(keys))
	for i, key := range keys {
		v, found := values[key]
		v.Tags = retain.Strings(v.Tags) // other readers may get them after this call has returned
		results[i] = base.Result{Value: base.Value(v), Err: failed[key]}
		if !found {
			results[i].Err = cmp.Or(failed[key], ErrNotFound)
		}
	}
	return results, err
}

// getMulti reads several keys, which must not repeat, and loads those that miss. The results of a typed read go to its hook.Read, and
// not into the map.
func (p *readPath) getMulti(ctx context.Context, keys []string, loader base.Loader, o *getOptions) (map[string]Result, error) {
	m := multi{keys: keys}
	m.init(ctx, p, loader, o, time.Now())
	defer m.leave() // if the loader panics
	defer m.count()
	m.readAll()
	for mayAsk := false; ; mayAsk = true {
		m.decideAll()
		loads := m.next(mayAsk)
		switch {
		case len(loads) > 0:
			m.loadInCaller(m.ctx, loads...)
		case len(m.replied) > 0:
		case len(m.readers) == 0:
			if m.err != nil {
				base.AwaitTimer(ctx)
			}
			return m.all(), m.err
		case mayAsk && !m.wait(ctx):
			for _, r := range m.readers {
				r.end(ReadFailed, Value{}, ctx.Err())
				m.done(r)
			}
			return m.all(), m.err
		}
	}
}

// multi is one call of GetMulti.
type multi struct {
	call
	keys    []string
	out     map[string]Result // see all
	err     error             // the first failure
	spare   []reader          // memory for further ones
	replied []*reader         // those that decide has not seen yet
	readers []*reader         // those in sharedReads

	wholeHits []int // the places of a typed read's hits that have no reader yet; see serveWholeHits
	plainHits int
	events    []ReadEvent // one for all keys with the same result and cause
}

// all returns the map of the results. It is made when the first one arrives, so that its memory is in the processor's
// cache, and no work for the garbage collector while the call waits.
func (m *multi) all() map[string]Result {
	if m.out == nil && m.o.typed == nil {
		m.out = make(map[string]Result, len(m.keys))
	}
	return m.out
}

// listed implements routing.Listed. A plain hit of a low-level read needs no reader.
func (m *multi) listed(place int, on *conn.Conn, sent time.Time, rep *conn.Reply, err error) {
	switch {
	case err != nil:
		m.add(place).err = err
	case plainHit(rep) && m.o.typed == nil:
		m.all()[m.keys[place]] = Result{Value: Value{Data: rep.Value, Flags: rep.Flags, Cached: true}}
		m.plainHits++
	case plainHit(rep) && !rep.Won && rep.Flags&reserved.FlagParts == 0:
		v := &m.o.typed.Results[place].Value
		v.Data, v.Flags = rep.Value, rep.Flags
		m.wholeHits = append(slices.Grow(m.wholeHits, len(m.keys)-len(m.wholeHits)), place)
	default:
		r := m.add(place)
		r.reply, r.err = leaseResult(on, r.key, rep, sent)
	}
}

// serveWholeHits applies the rules to the hits without parts. Their verdicts need no request, so they share one reader, one after
// the other. A hit that cannot be used gets its own, and is judged again with the others. Decoding takes time, so all requests
// come first.
func (m *multi) serveWholeHits() {
	if len(m.wholeHits) == 0 {
		return
	}
	shared := []*reader{m.newReader(0)}
	for _, place := range m.wholeHits {
		r, v := shared[0], &m.o.typed.Results[place].Value
		r.key, r.place = m.keys[place], place
		r.reply = LeaseResult{Status: Hit, Value: v.Data, Flags: v.Flags}
		m.judge(shared)
		if r.verdict.Cause == "" {
			m.decideOne(r)
			m.done(r)
		} else {
			m.add(place).reply = r.reply
		}
	}
}

// add returns the reader for any other reply.
func (m *multi) add(place int) *reader {
	r := m.newReader(place)
	m.replied = append(m.replied, r)
	return r
}

func (m *multi) newReader(place int) *reader {
	if len(m.spare) == 0 {
		m.spare = make([]reader, min(len(m.keys), 1+len(m.replied), 32))
	}
	r := m.begin(&m.spare[0], m.keys[place])
	r.place, m.spare = place, m.spare[1:]
	return r
}

func (m *multi) done(r *reader) {
	if read := m.o.typed; read != nil {
		read.Results[r.place] = base.Result{Value: base.Value(r.value), Err: r.err}
	} else {
		m.all()[r.key] = Result{Value: r.value, Err: r.err}
	}
	if r.err == hook.ErrMiss {
		return
	}
	m.record(r)
	m.addEvent(&r.event)
	if m.err == nil && isFailure(r.err) {
		m.err = r.err
	}
}

func (m *multi) addEvent(e *ReadEvent) {
	i := 0
	for ; i < len(m.events) && m.events[i].Result <= e.Result; i++ {
		if same := &m.events[i]; same.Result == e.Result && same.Cause == e.Cause && same.Part == e.Part {
			same.Keys, same.Load = same.Keys+e.Keys, same.Load+e.Load
			return
		}
	}
	m.events = slices.Insert(m.events, i, *e)
}

func (m *multi) count() {
	if m.plainHits > 0 {
		m.path.stats.hits.Add(uint64(m.plainHits))
		m.addEvent(&ReadEvent{Result: ReadHit, Kind: m.o.kind, Keys: m.plainHits})
	}
	for i := range m.events {
		m.path.countRead(m.ctx, &m.events[i], m.came)
	}
}

// readAll reads the keys from their owners all at once.
func (m *multi) readAll() {
	p, limit := m.path, m.path.o.RequestTimeout
	var rest []int
	if read := m.o.read(p.o.Fencer != nil); !m.o.source && !m.o.direct && !m.check.WantsCopies && p.mayList(&read, len(m.keys)) {
		rest, limit = p.router.ReadLists(m.ctx, p.readRequest("", &read, flagsValue), m.keys, p.lateLease, m.listed)
	} else {
		rest = indexes(len(m.keys))
	}
	listed := len(m.replied)
	for _, place := range rest {
		m.add(place)
	}
	slices.SortFunc(m.replied[listed:], byKey)
	m.ask(m.replied[listed:], limit)
	m.serveWholeHits()
}

func byKey(a, b *reader) int { return strings.Compare(a.key, b.key) }

// decideAll applies the rules of a read to each reader that has a reply. It leaves the readers in the order of their keys, as the
// loader gets them.
func (m *multi) decideAll() {
	if len(m.replied) == 0 {
		return
	}
	m.decide(m.replied...)
	for _, r := range m.replied {
		if r.done {
			m.done(r)
		} else {
			m.readers = append(m.readers, r)
		}
	}
	m.replied = m.replied[:0]
	slices.SortFunc(m.readers, byKey)
}

// next applies the outcomes that have arrived, and returns the loads that this call must run.
func (m *multi) next(mayAsk bool) []*sharedLoad {
	arrived, waiting, loads := m.path.shared.nextOf(m.readers, mayAsk)
	m.readers = waiting
	for _, r := range arrived {
		m.take(r)
		if r.done {
			m.done(r)
		} else {
			m.replied = append(m.replied, r)
		}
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
		m.path.shared.leave(r)
	}
}

// minList is the number of keys from which a GetMulti uses lists; two or three cost the same by lg.
const minList = 4

// mayList reports whether lists can replace lg. A client that never reads the shard map does not know
// whether its node owns the keys. If the node cannot reach an owner, the leases that others have granted for
// the same lease-get are lost.
func (p *readPath) mayList(o *LeaseOptions, keys int) bool {
	return keys >= minList && o.Length == 0 && o.Refresh == 0 && !o.Stale && p.o.MapEvery > 0
}
