package sqlfence_test

import (
	"crypto/rand"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
	"github.com/leasecache/leasecache/shard"
)

// fencedNode is a node whose clients use the fence of a source.
type fencedNode struct{ *testnode.Node }

// newCache returns a cache that may share its database with others, as those of clienttest.
func newCache(t *testing.T) *fencedNode { return newCluster(t, "clienttest-"+rand.Text()) }

func newCluster(t *testing.T, id string) *fencedNode {
	return &fencedNode{testnode.Start(t, func(o *testnode.Options) { o.Cluster.Shards, o.Cluster.ClusterID = shards, id })}
}

// client returns a client that raises the fence of s, after it has installed that.
func (c *fencedNode) client(t *testing.T, s *source, change ...func(*client.Options)) *client.Client {
	fenced := func(o *client.Options) { o.Fencer, o.Intent = &s.Fence, time.Minute }
	to := c.Client(t, append([]func(*client.Options){fenced}, change...)...)
	info, err := to.Cluster(ctx(t))
	require.NoError(t, err)
	require.NoError(t, s.Install(ctx(t), info.ID, info.Shards))
	return to
}

// inShard returns a key of a shard.
func inShard(want uint32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key", i); uint32(shard.Of([]byte(key), shards)) == want {
			return key
		}
	}
}

// stalled is a connection whose next reply arrives only after the function from a channel has returned.
type stalled struct {
	net.Conn
	next <-chan func()
}

func (s stalled) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	select {
	case meanwhile := <-s.next:
		meanwhile()
	default:
	}
	return n, err
}
