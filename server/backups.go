package server

import (
	"time"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// Backups is the part of a Host for durable keys. Its methods are those of durable.Store, which Declare or Store creates.
type Backups struct{ srv *Server }

// Backups returns that part.
func (h Host) Backups() Backups { return Backups(h) }

func (s *Server) callPeer(c peer.Call) error { return s.cfg.Peers.Call(c) }

// Expect tells a node that starts which keys were durable, so that their reads wait for its first session, and do not miss.
func (b Backups) Expect(prefixes shard.Prefixes) { b.srv.forwarder.SetDurable(prefixes) }

// KnowPrefixesWhen makes each read that no owner serves fail in place of a miss, until knows returns true. Call it before Serve.
func (b Backups) KnowPrefixesWhen(knows func() bool) { b.srv.forwarder.KnowPrefixesWhen(knows) }

// Declare sets the durable keys for a session.
func (b Backups) Declare(s shard.Session, ttl time.Duration, d shard.Declaration) {
	b.srv.forwarder.SetDurable(d.Prefixes)
	b.srv.owner.Declare(s, ttl, d)
}

// Assume sets the role for a shard.
func (b Backups) Assume(r shard.Role) { b.srv.owner.Durable().Assume(r) }

// Filled reports whether a replica may become the backup.
func (b Backups) Filled(id shard.ID, replica uint64) bool {
	return b.srv.owner.Durable().Filled(id, replica)
}

// Settled reports whether the backup of a shard has all changes.
func (b Backups) Settled(id shard.ID) bool { return b.srv.owner.Durable().Settled(id) }

// Health returns what this node has seen of a receiver.
func (b Backups) Health(s shard.Session) shard.Health { return b.srv.owner.Durable().Health(s) }

// News is signalled when the result of Filled or Health may have changed.
func (b Backups) News() <-chan struct{} { return b.srv.backupNews }

// Receive applies a batch from an owner, and passes the result to reply. Any goroutine may call it.
func (b Backups) Receive(batch []byte, reply func([]byte)) {
	if store := b.srv.owner.Durable(); store != nil {
		store.Receive(batch, reply)
	} else {
		reply(nil)
	}
}

// DiskError returns why the journal takes no changes at present, or nil. Any goroutine may call it.
func (b Backups) DiskError() error {
	if store := b.srv.owner.Durable(); store != nil {
		return store.DiskError()
	}
	return nil
}

// Store returns the durable values, for their journal.
func (b Backups) Store() *durable.Store { return b.srv.owner.UseDurable() }

// DropCopies removes all values that are not durable, while the session is suspended.
func (b Backups) DropCopies() {
	by, now := owner.Caller{Owner: b.srv.owner}, b.srv.clock.Now()
	_ = by.Flush(now, now, nil) // it reports the suspended shards as not served, but flushes them
}

// Durable returns the prefixes of the durable keys, which the caller must not change.
func (s *Server) Durable() shard.Prefixes { return s.forwarder.Durable() }

// DurableUsage describes the durable values of this node.
func (s *Server) DurableUsage() durable.Usage {
	if store := s.owner.Durable(); store != nil {
		return store.Usage()
	}
	return durable.Usage{Room: durable.Room(s.memory.Load())}
}

// Adopt continues to make existing values durable. It returns the shards in which that is complete, and has reached the backup.
func (s *Server) Adopt() ([]shard.ID, error) {
	if err := s.owner.TakeAdoptionError(); err != nil {
		return nil, err
	}
	s.owner.AdoptValues()
	return s.owner.Adopted(), nil
}

// AdoptionCost estimates the memory that the values with some prefixes would take as durable ones.
func (s *Server) AdoptionCost(prefixes shard.Prefixes) int64 { return s.owner.AdoptionCost(prefixes) }

// FindFilled returns the beginning of a key with one of the prefixes whose value is a copy of a row, or "".
func (s *Server) FindFilled(prefixes shard.Prefixes) string { return s.owner.FindFilled(prefixes) }

// RefusedLeases returns the kinds of the durable keys for which readers have lately asked for a lease.
func (s *Server) RefusedLeases() []string { return s.owner.RefusedLeases() }

// DurableOutside counts the values of this node that the narrowing of a prefix would delete; see durable.Store.CountOutside.
func (s *Server) DurableOutside(prefix string, narrower shard.Prefixes) (values int64, counted []shard.ID) {
	if store := s.owner.Durable(); store != nil {
		return store.CountOutside(prefix, narrower)
	}
	return 0, nil
}

// LeaseOnly returns Config.LeaseOnly.
func (s *Server) LeaseOnly() []string { return s.cfg.LeaseOnly }
