package client

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// DatabaseIdentifier is an optional interface of Options.Fencer. A client whose Fencer has it notices when the cluster
// caches another database than its own, and then reads without the cache. Two databases must not share a
// cluster, not even with a Namespace for each, because a fence is reported for a whole shard:
//
//	1: W's intent on b:1 expires, and W may still commit in database B. 2: R reads a:1 of the same shard, fences
//	database A, and reports that: nothing is in doubt any more. 3: another reader loads b:1, still v0, and
//	caches it. 4: W commits v1.
type DatabaseIdentifier interface {
	// Identity returns a text that differs from that of all other databases, except copies; empty if it is unknown.
	Identity(ctx context.Context) (string, error)
}

// ErrOtherDatabase means that the cluster caches the values of another database. Get and GetMulti then bypass the
// cache, and read the client's own database.
var ErrOtherDatabase = errors.New("leasecache: the cluster caches another database")

// databaseKey is the key under which the cluster has the identity of its database. It has no Namespace.
const databaseKey = "leasecache:database"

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
	before := s.err
	s.err, s.at = c.compareDatabase(ctx), time.Now()
	switch {
	case s.err == nil:
		s.confirmed.Store(info)
	case before == nil:
		c.o.Logger.Error("leasecache: this client reads from the database and bypasses the cache", "error", s.err)
	}
	return s.err
}

// compareDatabase asks the fencer for the identity of its database, and the cluster for the one that it has.
func (c *Client) compareDatabase(ctx context.Context) error {
	source, ok := c.o.Fencer.(DatabaseIdentifier)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.o.RequestTimeout)
	defer cancel()
	own, err := source.Identity(ctx)
	if err != nil || own == "" {
		return nil // the next loads and updates report what is wrong with the database
	}
	stored := c.storedIdentity(ctx, own)
	if stored == "" || stored == own {
		return nil
	}
	return fmt.Errorf("%w, with the identity %s; this client's database has %s. Use a cluster for each database. If this database has replaced the other one, run `leasectl flush`",
		ErrOtherDatabase, stored, own)
}

// storedIdentity returns the identity that the cluster has, and stores own if there is none. It is empty if the answer is
// unknown.
func (c *Client) storedIdentity(ctx context.Context, own string) string {
	res, err := c.GetWithLease(ctx, databaseKey, LeaseOptions{CanFence: true})
	switch {
	case err == nil && res.Status == Hit:
		return string(res.Value)
	case err != nil || res.Status != Leased:
		return ""
	case res.Lease.Doubt && c.FenceSource(ctx, res.Lease) != nil:
		_ = c.GiveBack(ctx, res.Lease) // it expires anyway
		return ""
	}
	// If the fill is rejected, the next comparison finds what the cluster has.
	_ = c.SetIfLeaseValid(ctx, databaseKey, []byte(own), res.Lease, FillOptions{Fenced: res.Lease.Doubt})
	return own
}

// checkDatabaseAgain makes the next read ask again, if the cluster has another identity than before. The first one may
// have been evicted.
func (c *Client) checkDatabaseAgain(ctx context.Context) {
	if c.ownership.confirmed.Load() != nil && c.compareDatabase(ctx) != nil {
		c.ownership.confirmed.Store(nil)
	}
}
