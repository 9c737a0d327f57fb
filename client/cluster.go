package client

import (
	"context"

	"github.com/leasecache/leasecache/shard"
)

// ClusterInfo identifies a cluster. A fence is installed for one.
type ClusterInfo struct {
	ID     string // created with the cluster
	Shards uint32 // the number of shards, fixed when the cluster was created
}

// Shard returns the shard of a key in the cluster, from 0 to Shards-1. The key includes
// Options.Namespace.
func (i ClusterInfo) Shard(key string) uint32 { return uint32(shard.Of([]byte(key), i.Shards)) }

// shard returns the shard of a key of this client.
func (c *Client) shard(info *ClusterInfo, key string) uint32 {
	return namespace(c.o.Namespace).shard([]byte(key), info.Shards)
}

// Cluster asks the server which cluster it belongs to.
func (c *Client) Cluster(ctx context.Context) (ClusterInfo, error) {
	var w route
	for {
		on, err := c.connect(ctx, readLane, nil, &w)
		if err != nil {
			return ClusterInfo{}, err
		}
		info, err := c.clusterOf(ctx, on)
		if err == nil {
			return *info, nil
		}
		if !c.shouldRetry(ctx, &w, true, on, err) {
			return ClusterInfo{}, err
		}
	}
}

// clusterOf returns the cluster of the server process at the other end of a connection.
// The result is cached for the connection, not for the client:
//
//	1: the client knows cluster A. 2: the server is set up again, as cluster B.
//	3: the client reconnects and opens an intent, of B. 4: its transaction checks
//	the fence rows of A, which no recoverer raises any more.
func (c *Client) clusterOf(ctx context.Context, on *conn) (*ClusterInfo, error) {
	if info := on.info.Load(); info != nil {
		return info, nil
	}
	info, _, err := c.askMap(ctx, on)
	if err != nil {
		return nil, err
	}
	on.info.Store(info)
	return info, nil
}

// likelyCluster returns the cluster of a write whose intents are partly missing: the one
// of the intents that it has, or else the last one that a server named. It may be nil.
func (c *Client) likelyCluster(got []Intent) *ClusterInfo {
	info := c.bound.Load()
	if info == nil {
		info = c.last.Load()
	}
	if info == nil || len(got) > 0 && got[0].Cluster != info.ID {
		return nil
	}
	return info
}
