package server

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/internal/hotkeys"
)

// maxHeld limits the replies that are kept for a client that does not read them, or behind a late reply. It is higher if values may be
// larger.
const maxHeld = 8 << 20

// leaseShareOf: lease state may take a sixteenth of the memory.
const leaseShareOf = 16

// processBytes is the memory that an idle server needs, most of it for the program itself. About 10 MiB more are resident, mostly
// pages of the program's file that only its start has read. The system drops those when it needs memory.
const processBytes = 19 << 20

// leastHeap is the part of the heap's limit for the process itself.
const leastHeap = 13 << 20

// nonValueMemory returns the part of the memory that the store does not get, so that the whole
// process stays within the limit. It is half of what lease state may take, which is rarely
// used, or the memory of the process itself if that is more, but at most a quarter. So the
// process is within a twentieth of the limit, with or without lease state. Events and hot keys are added to it.
func nonValueMemory(memory int64) int64 {
	return max(memory/leaseShareOf/2, min(processBytes, memory/4)) + eventMemory(memory) + hotKeyMemory(memory)
}

// eventMemory is a larger part below 10 MiB, because the ring of each bucket has a least size.
func eventMemory(memory int64) int64 { return min(max(memory/256, min(memory/128, 40<<10)), 32<<20) }

func hotKeyMemory(memory int64) int64 { return min(memory/1024, hotkeys.MaxBytes) }

// heapLimit limits Go's heap. Near the limit, Go collects more often and returns memory. So the
// process stays within the memory, plus a thirty-second of it, plus what connections may take:
//
//	values   memory - nonValueMemory
//	process  nonValueMemory, with half of the lease state
//	leases   memory/32, the other half
//	conns    connShare
//
// The program itself, of 13 MiB, is not in the heap. Some 7 MiB of Go's count is never written to,
// and so is not resident. Idle connections are not included. With thousands of them, or with
// more than a sixteenth of lease state, the limit is raised (resident.LimitHeap).
//
// The disk tier has its memory in the heap. Its garbage would always fill the part of the connections, so that is added
// only when they use it, by such a raise.
func heapLimit(cfg *Config) int64 {
	return max(leastHeap, nonValueMemory(cfg.Memory)-(processBytes-leastHeap)) + cfg.Memory/leaseShareOf/2 + max(connShare(cfg), cfg.Disk.Memory())
}

const (
	// connShareOf: connections may take an eighth of the memory in addition, and at least
	// enough for a few large requests.
	connShareOf  = 8
	minConnShare = 2 * maxHeld
)

// connShare returns how much memory connections may take: what they keep, and a quarter of that
// for garbage that is not collected yet.
func connShare(cfg *Config) int64 {
	return max(minConnShare, 5*int64(cfg.MaxItem)/2, cfg.Memory/connShareOf)
}

// connBudget returns how much of connShare connections may keep.
func connBudget(cfg *Config) int64 {
	if cfg.connMemory > 0 {
		return cfg.connMemory
	}
	return connShare(cfg) / 5 * 4
}

// Memory of a lease, an intent or doubt, and a tag bump, with the key and the table entries.
// TestLeaseStateKeepsItsMemory measures it.
const (
	perLease, perIntent, perTag = 384, 512, 22

	// perGuaranteed is the memory for a lease, an intent and its doubt, and for empty tables.
	perGuaranteed = perLease + 2*perIntent + 192
)

// A shard may have a minimum of each kind, even if its part of the memory is smaller, because
// keys are not spread evenly. All shards together could exceed the share, so this minimum has
// its own limit.
const (
	maxGuaranteed = 32 // the highest minimum
	minGuaranteed = 2  // with fewer, intents on other keys would block a writer

	guaranteedShareOf = 4        // a quarter of the memory
	guaranteedMemory  = 32 << 20 // or this, if that is less
)

// spareShareOf: the intents and doubts that shards borrow may take this part of the memory. The shards of a node are
// never all full, so it gets no memory of its own.
const spareShareOf = 256

// ErrMemory is the error of New if there is too little memory for so many shards.
var ErrMemory = errors.New("too little memory")

// leaseLimits divides the memory for lease state: three eighths for tags, which all shards share,
// and for each shard its part of three eighths for leases, and an eighth each for intents and doubts.
func leaseLimits(memory int64, shards uint32) (lease.Limits, error) {
	floor := max(memory/guaranteedShareOf, guaranteedMemory) / int64(shards) / perGuaranteed
	if floor < minGuaranteed {
		return lease.Limits{}, fmt.Errorf("%w for %d shards: their leases alone may take %d MiB, so give the node %d MiB, or create a new cluster with fewer shards",
			ErrMemory, shards, mib(minGuaranteed*perGuaranteed*int64(shards)), mib(guaranteedShareOf*minGuaranteed*perGuaranteed*int64(shards)))
	}
	n := int(min(floor, maxGuaranteed))
	each := int(memory / leaseShareOf / int64(shards))
	l := lease.DefaultLimits()
	l.Leases = max(n, each*3/8/perLease)
	l.Intents = max(n, each/8/perIntent)
	l.Doubts = max(n, each/8/perIntent)
	l.Spare = &lease.Spare{Size: int(max(lease.MaxBorrowed, memory/spareShareOf/perIntent))}
	l.Tags = int(memory / leaseShareOf * 3 / 8 / perTag)
	return l, nil
}

// mib rounds up.
func mib(bytes int64) int64 { return (bytes + mebibyte - 1) / mebibyte }

// reserveFactor is how many times the initial limit cache_memlimit can set. It costs only
// address space.
const reserveFactor = 8

const mebibyte = 1 << 20

// setMemory changes Config.Memory at run time. Only the memory for values changes, not that for
// leases and connections. An error is a memory.BudgetError, whose Least is for the whole
// server, or an error of the owner.
func (s *Server) setMemory(bytes int64) error {
	s.resizing.Lock()
	defer s.resizing.Unlock()
	other := s.otherMemory()
	err := s.owner.Resize(bytes - other)
	if refused, ok := errors.AsType[*memory.BudgetError](err); ok {
		s.log.Debug("cannot change the memory limit", "bytes", bytes, "error", err)
		if refused.Least > 0 {
			refused.Least += other
		}
	}
	if err != nil {
		return err
	}
	s.memory.Store(bytes)
	s.log.Info("changed the memory limit", "bytes", bytes)
	return nil
}

// otherMemory is the part of the limit that values do not get. The caller holds resizing.
func (s *Server) otherMemory() int64 {
	return nonValueMemory(s.cfg.Memory) + s.cfg.Disk.Memory() + s.forHolders + s.forDurable
}

// holderShareOf: the table of copies in clients may take an eighth of the memory.
const holderShareOf = 8

// reserveForHolders takes memory from the values as the table of holders grows, and gives it back as the table shrinks.
func (s *Server) reserveForHolders() {
	s.resizing.Lock()
	defer s.resizing.Unlock()
	s.forHolders = s.owner.Holders().Reserved()
	s.fitCache()
}

// reserveForDurable does the same for the durable values. Their memory goes back to the system before the cache grows.
func (s *Server) reserveForDurable(bytes int64) {
	s.resizing.Lock()
	defer s.resizing.Unlock()
	if bytes < s.forDurable {
		debug.FreeOSMemory()
	}
	s.forDurable = bytes
	s.fitCache()
}

// fitCache gives the cache what is left of the memory, or the least that it needs. The caller holds resizing.
func (s *Server) fitCache() {
	err := s.owner.Resize(s.memory.Load() - s.otherMemory())
	if refused, ok := errors.AsType[*memory.BudgetError](err); ok && refused.Least > 0 {
		err = s.owner.Resize(refused.Least)
	}
	if err != nil {
		s.log.Debug("cannot take memory from the cached values", "bytes", s.otherMemory(), "error", err)
	}
}

// heldLimit returns how many bytes of replies are kept for a client that does not read them.
// One value is always allowed.
func (s *Server) heldLimit() int { return max(maxHeld, s.cfg.MaxItem+2*forward.BatchBytes) }
