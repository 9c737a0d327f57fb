package durable

import (
	"bytes"
	"slices"

	"github.com/leasecache/leasecache/shard"
)

// sending is the state of a Shard for its changes. They have consecutive numbers, over all tenures. A receiver counts each batch as one.
type sending struct {
	changes      uint64
	composed     uint64 // neither a batch nor the journal has had a later change yet
	inherited    uint64 // stands for all that happened before the tenure
	lastDeletion uint64
	lostUpTo     uint64 // a tenure has ended before the backup had this change
	feeds        []*feed
	waiters      []waiter
	stuckFor     int // the sweeps for which the only receiver has had a stuck disk
}

// feed has the keys whose state a receiver may lack. A batch has their present records, or their absence, so repeating it needs
// no log. The shard's lock guards it.
type feed struct {
	shard *Shard
	id    uint64
	link  *link // nil after its end

	confirmed uint64   // the last change that the receiver has
	changed   [][]byte // the keys of the later ones
	due       bool     // the link knows of changed
	refusals  int      // in a row

	// A new receiver also gets all keys. Writers do not wait for it until it has those. From then on they must, because the owner
	// learns late that it has become the backup.
	awaited  bool
	listed   bool
	rest     [][]byte // the keys of the list that it lacks
	complete uint64   // the last change that was acknowledged without it
}

// setFeeds lets the waits for a former receiver succeed: its session has ended, or its successor is complete.
func (s *Shard) setFeeds(backup, next shard.Receiver) {
	former := s.feeds
	s.feeds, s.composed = nil, s.changes
	for _, to := range []shard.Receiver{backup, next} {
		if to.ID == 0 {
			continue
		}
		f := &feed{shard: s, id: to.ID, confirmed: s.changes, awaited: to == backup} // after a move, the backup lacks nothing
		if i := slices.IndexFunc(former, func(f *feed) bool { return f.id == to.ID }); i >= 0 {
			f = former[i]
			former = slices.Delete(former, i, i+1)
		}
		s.feeds = append(s.feeds, f)
		if f.link == nil || f.link.session != to.Session { // another session after a warm restart of the receiver
			f.detach()
			f.attach(s.store.useLink(to))
		}
	}
	for _, f := range former {
		f.detach()
	}
	s.release()
}

// beginTenure makes a change without a key, for which all replies wait. So they show nothing that a disk lacks:
//
//	1 B receives k. 2 It takes over, and shows k. 3 It crashes before its sync. 4 Its next process shows the value from before.
//
// After a move, that disk may also be the former owner's.
func (s *Shard) beginTenure() {
	s.changes++
	s.inherited, s.composed = s.changes, s.changes
	s.send(nil)
}

// resign ends a tenure.
func (s *Shard) resign() {
	if s.owns && s.safe() < s.changes {
		s.lostUpTo = s.changes
	}
	s.owns, s.stuckFor = false, 0
	s.setFeeds(shard.Receiver{}, shard.Receiver{})
	s.passSlidesOn()
}

func (s *Shard) countStuckBackup() {
	if len(s.feeds) == 1 && s.feeds[0].awaited && s.feeds[0].link.stuck.Load() {
		s.stuckFor++
	} else {
		s.stuckFor = 0
	}
}

// lacksBackup reports whether the disk of the backup is stuck, and no other node has been found to replace it.
func (s *Shard) lacksBackup() bool { return s.stuckFor > 1 }

func (f *feed) attach(l *link) {
	f.link = l
	f.schedule()
	if !f.awaited {
		l.add(part{feed: f, fills: true})
	}
}

func (f *feed) detach() {
	if f.link != nil {
		f.link.users.Add(-1)
	}
	f.link, f.due = nil, false
}

func (f *feed) schedule() {
	if !f.due && len(f.changed) > 0 {
		f.due = true
		f.link.add(part{feed: f})
	}
}

// noteChange queues a change of the owner for the backups and the journal. A change that no batch has had yet stands for the later
// ones of its key.
func (s *Shard) noteChange(r record) {
	if r.change() > s.composed {
		return
	}
	s.addChange(r.key())
	little.PutUint64(r[atChange:], s.changes)
}

func (s *Shard) addChange(key []byte) {
	s.changes++
	s.log(key)
	s.send(key)
}

// send gives the key of the last change to the feeds.
func (s *Shard) send(key []byte) {
	if len(s.feeds) == 0 {
		return
	}
	key = bytes.Clone(key) // a queue must not keep pages in memory
	for _, f := range s.feeds {
		f.changed = append(f.changed, key)
		f.schedule()
	}
}

// maxBacklog is how many changes a new receiver may lack before writers wait for it, which bounds its queue.
const maxBacklog = 1024

// safe returns the last change that a reply may show.
func (s *Shard) safe() uint64 {
	if first := s.firstUnsynced(); first != 0 {
		return min(s.backedUp(), first-1)
	}
	return s.backedUp()
}

// backedUp returns the last change that survives this node.
func (s *Shard) backedUp() uint64 {
	last := s.changes
	for _, f := range s.feeds {
		if f.awaited || len(f.changed) > maxBacklog {
			last = min(last, f.confirmed)
		}
	}
	return last
}

func (f *feed) filled() bool { return f.awaited && f.confirmed >= f.complete }

// Filled reports whether the replica with an id may become the backup of a shard.
func (d *Store) Filled(id shard.ID, replica uint64) bool {
	s := &d.shards[id]
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.feeds, func(f *feed) bool { return f.id == replica && f.filled() })
}

// Settled reports whether the backup of an own shard has all changes. So must the disk of this node, unless it is stuck,
// which may be the reason for the move.
func (d *Store) Settled(id shard.ID) bool {
	s := &d.shards[id]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.passSlidesOn()
	return s.owns && s.backedUp() == s.changes && (s.safe() == s.changes || s.store.journal.isStuck())
}

// part is the work of a feed in one batch: its first changes, or the first keys of its list.
type part struct {
	*feed
	fills bool
	keys  int
	heads bool // some of its records lack their bytes
}

// pending returns the keys that the part is taken from.
func (p *part) pending() [][]byte {
	if !p.fills {
		return p.changed
	}
	if !p.listed {
		p.rest, p.listed = p.shard.keys(), true
	}
	return p.rest
}

// keys returns copies of all keys, also of expired values.
func (s *Shard) keys() (keys [][]byte) {
	for i := range s.spaces {
		keys = slices.Grow(keys, s.spaces[i].len())
		for r := range s.spaces[i].all() {
			keys = append(keys, bytes.Clone(r.key()))
		}
	}
	return keys
}

// confirm advances a part that the receiver of its batch has accepted.
func (p *part) confirm() {
	s, wasFilled := p.shard, p.filled()
	p.refusals = 0
	switch {
	case !p.fills:
		p.confirmed += uint64(p.keys)
		p.changed = dropFirst(p.changed, p.keys)
		p.due = false
		p.schedule()
		s.release()
	case p.keys < len(p.rest):
		p.rest = dropFirst(p.rest, p.keys)
		p.link.addFirst(*p)
	default:
		p.rest = nil
		p.awaited, p.complete = true, s.changes
	}
	if !wasFilled && p.filled() {
		signal(s.store.News)
	}
}

// dropFirst keeps the memory of a short queue.
func dropFirst[T any](queue []T, n int) []T {
	const short = 16
	if cap(queue) <= short {
		return slices.Delete(queue, 0, n)
	}
	if n == len(queue) {
		return nil
	}
	clear(queue[:n])
	return queue[n:]
}
