package client

import (
	"context"

	"github.com/leasecache/leasecache/client/internal/conn"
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
	return conn.Namespace(c.o.Namespace).Shard([]byte(key), info.Shards)
}

// Cluster asks the server which cluster it belongs to.
func (c *Client) Cluster(ctx context.Context) (ClusterInfo, error) {
	info, err := c.router.Cluster(ctx)
	return ClusterInfo(info), err
}

// clusterOf returns the cluster of the server process at the other end of a connection.
func (c *Client) clusterOf(ctx context.Context, on *conn.Conn) (*ClusterInfo, error) {
	info, err := c.router.ClusterOf(ctx, on)
	return (*ClusterInfo)(info), err
}

// likelyCluster returns the cluster of a write whose intents are partly missing: the one
// of the intents that it has, or else the last one that a server named. It may be nil.
func (c *Client) likelyCluster(got []Intent) *ClusterInfo {
	info := (*ClusterInfo)(c.router.LastCluster())
	if info == nil || len(got) > 0 && got[0].Cluster != info.ID {
		return nil
	}
	return info
}
