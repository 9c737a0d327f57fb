package consensus_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// source is the database behind the cache: rows with versions, and fences.
type source struct {
	mu    sync.Mutex
	rows  map[string]*row
	fence [simShards]lease.Token
}

// row has a version. A reader that begins now must not get one below floor: for keys with
// intents the committed version, for others that of the newest acknowledged invalidation.
type row struct{ version, floor uint64 }

func newSource() *source { return &source{rows: make(map[string]*row)} }

func (d *source) row(key string) *row {
	r := d.rows[key]
	if r == nil {
		r = new(row)
		d.rows[key] = r
	}
	return r
}

func (d *source) read(key string) (version, floor uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.row(key)
	return r.version, r.floor
}

// commit is the commit of a writer without an intent, which then invalidates.
func (d *source) commit(key string) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.row(key)
	r.version++
	return r.version
}

func (d *source) acknowledged(key string, version uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.row(key)
	r.floor = max(r.floor, version)
}

// commitUnder is the commit of a writer with an intent. A fenced one checks the fence in the
// same transaction.
func (d *source) commitUnder(key string, id shard.ID, token lease.Token, fenced bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if fenced && d.fence[id] > token {
		return false
	}
	r := d.row(key)
	r.version++
	r.floor = r.version
	return true
}

func (d *source) fenceAt(id shard.ID, token lease.Token) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fence[id] = max(d.fence[id], token)
}

// client sends requests to the nodes until one serves them.
type client struct {
	s    *sim
	r    *rand.Rand
	name string
}

// simKeys has two keys for each shard: writers of the first use intents, writers of the second
// invalidate.
var simKeys = func() (keys [simShards][2]string) {
	for i := 0; ; i++ {
		name := "k" + strconv.Itoa(i)
		hash, _ := hashOf(name)
		id := shard.OfHash(hash, simShards)
		for j := range keys[id] {
			if keys[id][j] == "" {
				keys[id][j] = name
				break
			}
		}
		full := true
		for _, k := range keys {
			full = full && k[1] != ""
		}
		if full {
			return keys
		}
	}
}()

func hashOf(key string) (uint64, []byte) { return shard.Hash([]byte(key)), []byte(key) }

func (s *sim) client(i int) {
	c := &client{s: s, r: rand.New(rand.NewPCG(s.seed, uint64(100+i))), name: fmt.Sprintf("c%d", i)}
	s.tasks.Go(func() {
		for !c.over() {
			id := shard.ID(c.r.IntN(simShards))
			intents, plain := simKeys[id][0], simKeys[id][1]
			switch c.r.IntN(9) {
			case 0:
				c.update(id, intents)
			case 1:
				c.invalidate(id, plain)
			case 2, 3, 4:
				c.get(id, plain)
			default:
				c.get(id, intents)
			}
			c.idle(80 * time.Millisecond)
		}
	})
}

func (c *client) over() bool {
	select {
	case <-c.s.ended:
		return true
	default:
		return false
	}
}

// idle waits for a random time up to d.
func (c *client) idle(d time.Duration) {
	select {
	case <-time.After(time.Duration(c.r.Int64N(int64(d)) + 1)):
	case <-c.s.ended:
	}
}

var errNoNode = errors.New("no node serves the shard")

// ask tries the nodes until one serves the request. do returns the token, which has the epoch,
// if there is one.
func (c *client) ask(id shard.ID, do func(w *plane, g *clockReading) (lease.Token, error)) error {
	c.s.mu.Lock()
	all := append([]*plane(nil), c.s.planes...)
	c.s.mu.Unlock()
	c.r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	err := errNoNode
	for _, w := range all {
		if !w.reachable() || w.epoch(id) == 0 && c.r.IntN(4) > 0 {
			continue
		}
		w.p.machine.pause.wait()
		before, g := w.epoch(id), w.look()
		if c.r.IntN(60) == 0 { // the thread pauses between reading the clock and taking the lock
			c.idle(4 * time.Second)
		}
		w.p.machine.pause.wait()
		if !w.reachable() {
			continue
		}
		var token lease.Token
		if token, err = do(w, &g); err == nil {
			e := max(before, w.epoch(id))
			if token != 0 {
				e = shard.Epoch(token.Epoch())
			}
			c.s.done(w, id, e, g.at)
			return nil
		}
	}
	return err
}

// clockReading is a reading of a node's clock, with its true time.
type clockReading struct {
	now int64
	at  time.Time
}

func (w *plane) look() clockReading {
	at := time.Now()
	return clockReading{w.read(), at}
}

// reader receives the answer to a read.
type reader struct {
	got    chan readAnswer
	parked bool
}

type readAnswer struct {
	kind    lease.Kind
	version uint64
	token   lease.Token
	doubt   bool
}

func (r *reader) Park() lease.Reader {
	r.parked = true
	return r
}

func (r *reader) Answer(a *lease.Answer) {
	t := readAnswer{kind: a.Kind, token: a.Token, doubt: a.Doubt}
	if a.Kind == lease.Hit {
		t.version = versionOf(a.Item.Value)
		t.token = 0
	}
	r.got <- t
}

// get reads a key, and fills it if it gets a lease.
func (c *client) get(id shard.ID, key string) {
	_, floor := c.s.src.read(key)
	begin := time.Now()
	hash, k := hashOf(key)
	rd := &reader{got: make(chan readAnswer, 1)}
	var at *plane
	var a readAnswer
	err := c.ask(id, func(w *plane, g *clockReading) (lease.Token, error) {
		at = w
		err := ownerlab.Fetching(w.owner.Owner, g.now, k, func() error {
			return w.owner.Lease(g.now, hash, k, lease.Read{Wait: int64(c.r.IntN(2)) * int64(time.Second), CanFence: true}, rd)
		})
		if err == nil && !rd.parked {
			a = <-rd.got
		}
		return a.token, err
	})
	if err != nil {
		c.s.count("a read is rejected")
		return
	}
	if rd.parked {
		c.s.count("a read waits")
		select {
		case a = <-rd.got:
		case <-time.After(3 * time.Second):
			at.owner.Cancel(at.look().now, hash, k, rd)
			return
		}
	}
	switch a.kind {
	case lease.Hit:
		c.s.count("a hit")
		if a.version < floor {
			c.s.failf("%s reads version %d of %s from %s; the read began at %v, after the commit of version %d",
				c.name, a.version, key, at.p.machine, begin.Sub(c.s.begin), floor)
		}
	case lease.Granted:
		c.fill(at, id, key, a)
	case lease.UseSource:
		c.s.count("a key is closed")
	}
}

// fill loads a value for a lease.
func (c *client) fill(at *plane, id shard.ID, key string, a readAnswer) {
	c.idle(20 * time.Millisecond)
	if a.doubt {
		c.s.src.fenceAt(id, a.token)
		c.s.count("the source is fenced")
		c.idle(20 * time.Millisecond)
	}
	version, _ := c.s.src.read(key)
	c.idle(20 * time.Millisecond)
	if c.r.IntN(20) == 0 {
		c.idle(5 * time.Second)
	}
	hash, k := hashOf(key)
	var reason lease.Reason
	err := c.ask(id, func(w *plane, g *clockReading) (lease.Token, error) {
		if w != at && c.r.IntN(4) > 0 {
			return 0, errNoNode
		}
		var err error
		reason, err = w.owner.Fill(g.now, hash, k, a.token, lease.Item{Value: valueOf(version)}, a.doubt)
		if w.tier != nil && c.r.IntN(8) == 0 {
			w.evict(id)
		}
		return 0, err
	})
	switch {
	case err != nil:
	case reason == lease.Stored:
		c.s.count("a value is stored")
	default:
		c.s.count("a fill is rejected")
	}
}

// invalidate writes, and then sends an invalidation until it is acknowledged.
func (c *client) invalidate(id shard.ID, key string) {
	hash, k := hashOf(key)
	version := c.s.src.commit(key)
	for !c.over() {
		err := c.ask(id, func(w *plane, g *clockReading) (lease.Token, error) {
			return w.owner.Invalidate(g.now, hash, k, 0)
		})
		if err == nil {
			c.s.src.acknowledged(key, version)
			c.s.count("an invalidation")
			return
		}
		c.idle(50 * time.Millisecond)
	}
}

// update writes under an intent.
func (c *client) update(id shard.ID, key string) {
	hash, k := hashOf(key)
	in := owner.Intent{Kind: lease.Fenced, Length: time.Duration(100+c.r.IntN(900)) * time.Millisecond, Nonce: strconv.AppendUint(nil, c.r.Uint64()|1<<63, 16)}
	switch {
	case *simBounded != 0:
		in.Kind, in.Length = lease.Bounded, *simBounded
	case c.r.IntN(4) == 0:
		in.Kind, in.Length = lease.Bounded, 4*in.Length
	}
	begin := time.Now() // the timeout in the source starts
	// The length on the fastest clock, less a margin. The settings' margin of half a second is
	// too long for intents as short as these.
	timeout := time.Duration(float64(in.Length)/1.2) - 20*time.Millisecond
	var token lease.Token
	err := c.ask(id, func(w *plane, g *clockReading) (lease.Token, error) {
		var err error
		token, _, err = w.owner.Begin(g.now, hash, k, in)
		if errors.Is(err, owner.ErrNotNoted) {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			defer cancel()
			if err = w.owner.Note(ctx, hash, in); err != nil {
				return 0, err
			}
			w.p.machine.pause.wait()
			*g = w.look() // like a connection that has waited for the note
			token, _, err = w.owner.Begin(g.now, hash, k, in)
		}
		return token, err
	})
	if err != nil {
		c.s.count("an intent is rejected")
		return
	}
	c.s.count("an intent")
	c.idle(2 * in.Length / 3)
	switch {
	case in.Kind == lease.Bounded: // use most of the time
		c.idle(in.Length / 2)
	case c.r.IntN(3) == 0:
		c.s.count("a writer is slow")
		c.idle(6 * time.Second)
	}
	switch {
	case in.Kind == lease.Bounded && time.Since(begin) >= timeout:
		c.s.count("a bounded writer is too late")
		return // rolled back without la
	case !c.s.src.commitUnder(key, id, token, in.Kind == lease.Fenced):
		c.s.count("a writer is fenced")
		return
	}
	c.s.count("a commit under an intent")
	if c.r.IntN(3) == 0 {
		c.s.count("a writer dies")
		return
	}
	c.idle(20 * time.Millisecond)
	for tries := 0; tries < 20 && !c.over(); tries++ {
		err := c.ask(id, func(w *plane, g *clockReading) (lease.Token, error) {
			_, err := w.owner.End(g.now, hash, k, token)
			return 0, err
		})
		if err == nil {
			return
		}
		c.idle(50 * time.Millisecond)
	}
}
