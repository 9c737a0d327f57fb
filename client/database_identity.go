package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/reserved"
)

// DatabaseIdentifier is an optional interface of Options.Fencer. A client whose Fencer has it notices when the cluster
// caches another database than its own, and then reads without the cache. Two databases must not share a
// cluster, not even with a Namespace for each. A fence is reported for a whole shard, so a fence in one database
// would end the doubt about a writer that can still commit in the other.
type DatabaseIdentifier interface {
	// Identity returns a text that differs from that of all other databases, except copies; empty if it is unknown.
	Identity(ctx context.Context) (string, error)
}

// ErrOtherDatabase means that the cluster caches the values of another database. Get and GetMulti then bypass the
// cache, and read the client's own database.
var ErrOtherDatabase = errors.New("leasecache: the cluster caches another database")

// instanceIdentifier is a Fencer that can tell its database from a copy with the same Identity.
type instanceIdentifier interface {
	Instance(ctx context.Context) (string, error)
}

// ownership remembers whose values the cluster has.
type ownership struct {
	confirmed atomic.Pointer[ClusterInfo] // the last cluster that caches this client's database
	turn      chan struct{}               // holds a token while a request asks, and guards the rest
	err       error                       // what it found
	at        time.Time                   // when
}

// checkDatabase returns ErrOtherDatabase if the cluster caches another database. The first client stores its identity.
// If the cache loses that, or the answer is unknown, the client goes on.
func (c *Client) checkDatabase(ctx context.Context, info *ClusterInfo) error {
	s := &c.ownership
	if known := s.confirmed.Load(); known != nil && *known == *info {
		return nil
	}
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s.turn }()
	if known := s.confirmed.Load(); known != nil && *known == *info {
		return nil
	}
	if s.err != nil && time.Since(s.at) < checkEvery {
		return s.err
	}
	before, err := s.err, c.compareDatabase(ctx)
	if ctx.Err() != nil {
		return ctx.Err() // the caller has left, which says nothing about the database
	}
	s.err, s.at = err, time.Now()
	switch {
	case s.err == nil:
		s.confirmed.Store(info)
	case before == nil:
		c.warnings.Logger().Error("leasecache: this client reads from the database and bypasses the cache", "error", s.err)
	}
	return s.err
}

// identity is a name of the client's database, with the key under which the cluster has it.
type identity struct{ key, own string }

// identities returns those that are known. The next loads and updates report what is wrong with the database.
func (c *Client) identities(ctx context.Context) (known []identity, complete bool) {
	list := []identity{{key: reserved.DatabaseKey}, {key: reserved.InstanceKey}}
	var questions sync.WaitGroup
	var failed atomic.Bool
	ask := func(id *identity, source func(context.Context) (string, error)) {
		questions.Go(func() {
			own, err := source(scope.WithoutWaiting(ctx))
			if err != nil {
				failed.Store(true)
				return
			}
			id.own = own
		})
	}
	if source, ok := c.o.Fencer.(DatabaseIdentifier); ok {
		ask(&list[0], source.Identity)
	}
	if source, ok := c.o.Fencer.(instanceIdentifier); ok {
		ask(&list[1], source.Instance)
	}
	questions.Wait()
	return slices.DeleteFunc(list, func(id identity) bool { return id.own == "" }), !failed.Load()
}

// recentIdentities spares a new client its second questions.
func (c *Client) recentIdentities(ctx context.Context) []identity {
	a := c.installed.last.Load()
	if a != nil && len(a.identities) > 0 && time.Since(a.at) < checkEvery {
		return a.identities
	}
	known, _ := c.identities(ctx)
	return known
}

// compareDatabase compares the identities of the client's database with those that the cluster has. It stores a missing one
// only if no other differs: two databases that had one key each would both bypass the cache.
func (c *Client) compareDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.o.RequestTimeout)
	defer cancel()
	own := c.recentIdentities(ctx)
	found := make([]LeaseResult, len(own))
	errs := make([]error, len(own))
	var peeks sync.WaitGroup
	for i, id := range own {
		peeks.Go(func() { found[i], errs[i] = c.Peek(ctx, id.key) })
	}
	peeks.Wait()
	var missing []identity
	for i, id := range own {
		switch res := found[i]; {
		case errs[i] != nil:
		case res.Status != Hit:
			missing = append(missing, id)
		case string(res.Value) != id.own:
			return id.differs(string(res.Value))
		}
	}
	for _, id := range missing {
		if stored := c.storedIdentity(ctx, id); stored != "" && stored != id.own {
			return id.differs(stored)
		}
	}
	return nil
}

func (id identity) differs(stored string) error {
	return fmt.Errorf("%w, with the identity %s; this client's database has %s. "+
		"Use a cluster for each database, also for a copy. If this database has replaced the other one, run `leasectl flush`, "+
		"which also ends the sessions that are not durable",
		ErrOtherDatabase, stored, id.own)
}

// storedIdentity returns the identity that the cluster has, and stores the own one if there is none. It is empty if the answer is
// unknown.
func (c *Client) storedIdentity(ctx context.Context, id identity) string {
	res, err := c.GetWithLease(ctx, id.key, LeaseOptions{CanFence: true})
	for err == nil && res.Status == Wait && routing.Sleep(ctx, minPause) { // another client is storing one
		res, err = c.GetWithLease(ctx, id.key, LeaseOptions{CanFence: true})
	}
	switch {
	case err == nil && res.Status == Hit:
		return string(res.Value)
	case err != nil || res.Status != Leased:
		return ""
	case res.Lease.Doubt && !c.fenceForRead(ctx, &res.Lease):
		_ = c.GiveBack(ctx, res.Lease) // it expires anyway
		return ""
	}
	// If the fill is rejected, the next comparison finds what the cluster has.
	_ = c.SetIfLeaseValid(ctx, id.key, []byte(id.own), res.Lease, FillOptions{Fenced: res.Lease.Doubt})
	return id.own
}

// checkDatabaseAgain makes the next read ask again, if the cluster has another identity than before. The first one may
// have been evicted.
func (c *Client) checkDatabaseAgain(ctx context.Context) {
	if c.ownership.confirmed.Load() != nil && c.compareDatabase(ctx) != nil {
		c.ownership.confirmed.Store(nil)
	}
}
