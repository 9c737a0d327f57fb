// Package durable keeps the values of durable keys, and passes their changes to a journal and to the backups of their shards. It
// decides nothing: the agreed state gives it a role for each shard. DESIGN.md has the rules.
package durable

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard"
)

// Config has what a Store needs of its node.
type Config struct {
	Shards int
	Lock   func(shard.ID) sync.Locker // the lock under which commands use a shard
	// Serves reports whether a shard's gate is open. Its lock is held.
	Serves func(id shard.ID, now int64) bool
	Clock  func() int64
	Node
}

// Node is the part of a Config that does not concern shards.
type Node struct {
	News    chan struct{} // is signalled when the result of Filled or Health may have changed
	Call    func(peer.Call) error
	Memory  func() int64      // --memory
	Reserve func(bytes int64) // sets how much of it the cached rows must leave; it may block
}

// Store has the durable values of a node. It is safe for concurrent use, except that one goroutine calls Declare and Assume.
// Its methods take the locks of the shards, and then perhaps its own.
type Store struct {
	Config
	shards   []Shard
	room     room
	journal  journal
	volume   volume
	declared atomic.Pointer[shard.Declaration]
	session  atomic.Uint64 // for which batches are accepted; 0 is none
	patience atomic.Int64  // how long a reply may wait
	stopped  chan struct{}

	declaring sync.Mutex // taken before a shard's lock, so that Stop waits for Declare

	mu    sync.Mutex
	links map[shard.Session]*link
}

// New returns a store without prefixes. Stop ends its goroutines.
func New(c Config) *Store {
	d := &Store{
		Config: c, shards: make([]Shard, c.Shards), stopped: make(chan struct{}), links: make(map[shard.Session]*link),
		room: room{memory: c.Memory, grown: make(chan struct{}, 1), pages: newPages()},
	}
	d.journal.init()
	d.volume.init(d.journal.wake)
	d.declared.Store(new(shard.Declaration))
	for id := range shard.ID(c.Shards) {
		d.shards[id] = Shard{store: d, number: id, mu: c.Lock(id), declared: d.declared.Load()}
	}
	go d.keepReserve()
	go d.sweep()
	go d.compact()
	return d
}

// Shard returns the values of a shard.
func (d *Store) Shard(id shard.ID) *Shard { return &d.shards[id] }

// Declared returns the last declaration.
func (d *Store) Declared() *shard.Declaration { return d.declared.Load() }

func (d *Store) each(f func(*Shard)) {
	for i := range d.shards {
		s := &d.shards[i]
		s.mu.Lock()
		f(s)
		s.mu.Unlock()
	}
}

// Declare sets the prefixes, and the session that gets the next roles.
func (d *Store) Declare(session shard.Session, ttl time.Duration, next shard.Declaration) {
	d.declaring.Lock()
	defer d.declaring.Unlock()
	if d.isStopped() {
		return
	}
	d.patience.Store(int64(shard.TakeoverWait(ttl)))
	if len(next.Prefixes) > 0 {
		d.journal.idle.Store(false)
	}
	d.each(func(s *Shard) { s.declare(&next) })
	d.journal.idle.Store(len(next.Prefixes) == 0)
	signal(d.journal.wake)
	d.declared.Store(&next)
	d.session.Store(uint64(session))
}

// Assume sets the role for a shard.
func (d *Store) Assume(r shard.Role) {
	s := &d.shards[r.Shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.isStopped() {
		return
	}
	if !r.Owns || r.Values != s.id {
		s.resign()
	}
	batchesAreAhead := s.id > r.Index && !s.loaded
	if r.Owns || !batchesAreAhead {
		s.relabel(cmp.Or(r.Values, r.Index)) // without a role, the index keeps late batches out
	}
	s.offline = r.Offline
	if !r.Owns {
		return
	}
	s.setFeeds(r.Backup, r.Next)
	if !s.owns {
		s.beginTenure()
	}
	s.owns, s.epoch = true, r.Epoch
}

// EndSession ends all roles. The replies that wait for a backup fail.
func (d *Store) EndSession() {
	d.session.Store(0)
	d.each((*Shard).resign)
}

// Stop is EndSession for good. It closes the journal in the background; see AwaitJournal.
func (d *Store) Stop() {
	d.declaring.Lock()
	defer d.declaring.Unlock()
	if !d.isStopped() {
		close(d.stopped)
		d.EndSession()
		close(d.journal.closing)
	}
}

func (d *Store) isStopped() bool {
	select {
	case <-d.stopped:
		return true
	default:
		return false
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
