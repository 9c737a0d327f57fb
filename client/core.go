package client

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/shard"
)

// core has what every request needs.
type core struct {
	o         Options // with their defaults; never changed after New
	router    *routing.Router
	fences    *fencing.Fences
	closing   atomic.Bool // Close was called, so no read may take a lease
	stats     counters
	observers atomic.Pointer[observers] // nil if there are none
	warnings  *warning.Log
	denied    loglimit.Limiter // see logDenied
}

// limit returns how long one request with this context may take.
func (c *core) limit(ctx context.Context) time.Duration {
	if _, ok := ctx.Deadline(); ok {
		return routing.Unlimited
	}
	return c.o.RequestTimeout
}

// ClusterInfo identifies a cluster. A fence is installed for one.
type ClusterInfo struct {
	ID     string // created with the cluster
	Shards uint32 // the number of shards, fixed when the cluster was created
}

// Shard returns the shard of a key in the cluster, from 0 to Shards-1. The key includes
// Options.Namespace.
func (i ClusterInfo) Shard(key string) uint32 { return uint32(shard.Of([]byte(key), i.Shards)) }

// shard returns the shard of a key of this client.
func (c *core) shard(info *ClusterInfo, key string) uint32 {
	return conn.Namespace(c.o.Namespace).Shard([]byte(key), info.Shards)
}

// Cluster asks the server which cluster it belongs to.
func (c *Client) Cluster(ctx context.Context) (ClusterInfo, error) {
	info, err := c.router.Cluster(ctx)
	return ClusterInfo(info), err
}

// clusterOf returns the cluster of the server process at the other end of a connection.
func (c *core) clusterOf(ctx context.Context, on *conn.Conn) (*ClusterInfo, error) {
	info, err := c.router.ClusterOf(ctx, on)
	return (*ClusterInfo)(info), err
}

// likelyCluster returns the cluster of a write whose intents are partly missing: the one
// of the intents that it has, or else the last one that a server named. It may be nil.
func (c *core) likelyCluster(got []Intent) *ClusterInfo {
	info := (*ClusterInfo)(c.router.LastCluster())
	if info == nil || len(got) > 0 && got[0].Cluster != info.ID {
		return nil
	}
	return info
}

// defaultHandler passes warnings and errors to slog.Default. It looks that up each time, because a program may set it after it
// has made its client.
type defaultHandler struct{}

func (defaultHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && slog.Default().Enabled(ctx, level)
}

func (defaultHandler) Handle(ctx context.Context, r slog.Record) error {
	return slog.Default().Handler().Handle(ctx, r)
}

func (defaultHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return slog.Default().Handler().WithAttrs(attrs)
}

func (defaultHandler) WithGroup(name string) slog.Handler {
	return slog.Default().Handler().WithGroup(name)
}

// logDenied logs a missing right at most once a minute. Reads go on without the cache, so their
// callers do not learn of it.
func (c *core) logDenied(err error) {
	if !errors.Is(err, ErrDenied) {
		return
	}
	if omitted, ok := c.denied.Allow(time.Now()); ok {
		c.warnings.Logger().Warn("leasecache: the user lacks a permission; the affected keys are read from the database", "error", err, omitted)
	}
}
