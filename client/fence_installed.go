package client

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// FenceChecker is an optional interface of Options.Fencer. A client whose Fencer has it caches nothing and
// opens no intents in a cluster whose fence is not installed. That matters when a cache was lost, and comes
// back as a new cluster:
//
//	1: W checks the fence row of the old cluster, and writes v2. 2: the cache comes back, new and empty, and
//	knows no intents. 3: R loads v1. If it were cached, 4: W commits v2, and R keeps getting v1.
//
// No client can know whether a writer of the old cluster is left. `leasectl fence install --retire` waits for
// them, and then installs the fence of the new one.
type FenceChecker interface {
	// Installed returns nil if the fence has a row for each shard of the cluster, and no writer of an earlier cluster can
	// commit. If the rows exist but such a writer may commit, the error wraps ErrMustNotFill.
	Installed(ctx context.Context, cluster string, shards uint32) error
}

// ErrMustNotFill is an error of a FenceChecker: the cluster has its fence, but writers of another cluster may commit. The
// client then fills nothing, but updates still work.
var ErrMustNotFill = errors.New("leasecache: the cache must not be filled")

// installation remembers what the FenceChecker said.
type installation struct {
	done     atomic.Pointer[ClusterInfo] // the last cluster whose fence was found to be installed
	writable atomic.Pointer[ClusterInfo] // the last cluster with ErrMustNotFill
	turn     chan struct{}               // holds a token while a request asks the database, and guards the rest

	missing ClusterInfo // the last cluster whose fence was not installed
	err     error
	at      time.Time // when it was asked for last
}

// checkEvery is how often reads ask again for a missing fence. Updates always ask.
const checkEvery = time.Second

var errNoFence = errors.New("the database did not confirm the fence of cluster")

// checkFence returns an error if the fence of a cluster is not installed, or if that is unknown. It asks the
// database until the fence was found once. For a read, which needs the database's answer only to fill, it takes
// at most half of the caller's time.
func (c *Client) checkFence(ctx context.Context, info *ClusterInfo, read bool) error {
	checker, ok := c.o.Fencer.(FenceChecker)
	if !ok {
		return nil
	}
	s := &c.installed
	before := s.done.Load()
	if before != nil && *before == *info {
		return nil
	}
	if writable := s.writable.Load(); !read && writable != nil && *writable == *info {
		return nil
	}
	limit := c.o.RequestTimeout
	if end, ok := ctx.Deadline(); ok && read {
		limit = min(limit, time.Until(end)/2)
	}
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case s.turn <- struct{}{}:
	case <-within.Done():
		return within.Err()
	}
	defer func() { <-s.turn }()
	if before = s.done.Load(); before != nil && *before == *info {
		return nil
	}
	known := s.missing == *info
	if known && read && time.Since(s.at) < checkEvery {
		return s.err
	}
	err := checker.Installed(within, info.ID, info.Shards)
	switch {
	case err == nil:
		s.done.Store(info)
		if known {
			c.o.Logger.Info("leasecache: the fence is installed; the cache is used again", "cluster", info.ID)
		}
		return nil
	case ctx.Err() != nil:
		return ctx.Err() // the caller has left, which says nothing about the fence
	}
	s.missing, s.at = *info, time.Now()
	if errors.Is(err, ErrMustNotFill) {
		if last := s.writable.Swap(info); last == nil || *last != *info {
			c.o.Logger.Warn("leasecache: the fence is installed, but nothing is cached", "error", err)
		}
		if s.err = err; read {
			return err
		}
		return nil
	}
	if before != nil {
		s.err = fmt.Errorf("%w %s: run `leasectl fence install --retire %s`, with --postgres, --mysql or --sqlite: %w", errNoFence, info.ID, before.ID, err)
	} else {
		s.err = fmt.Errorf("%w %s: run `leasectl fence install` with --postgres, --mysql or --sqlite (after a lost data directory: `leasectl fence install --retire OLD-CLUSTER-ID`): %w",
			errNoFence, info.ID, err)
	}
	if !known {
		c.o.Logger.Warn("leasecache: nothing is cached and no update is possible until the fence is installed", "error", s.err)
	}
	return s.err
}

// withoutLease turns a read into one that gets no lease, and so fills nothing, if the fence of the server's
// cluster is not installed. It returns ErrOtherDatabase if the read must not use the cache at all.
func (c *Client) withoutLease(ctx context.Context, on *conn, r *protocol.Request) error {
	if _, ok := c.o.Fencer.(FenceChecker); !ok || r.Verb != protocol.VerbLG || r.Peek {
		return nil
	}
	info, err := c.clusterOf(ctx, on)
	if err != nil || string(r.Key) == databaseKey {
		return err
	}
	if c.checkFence(ctx, info, true) != nil {
		r.Peek, r.Wait = true, 0
		return nil
	}
	return c.checkDatabase(ctx, info)
}
