package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

const fakeShards = 16

// fakes are the nodes of a cluster, which all have the same shard map. If strict is set, a node
// replies MV to a request with the flag n whose key it does not own.
type fakes struct {
	t    testing.TB
	list []*fake

	mu     sync.Mutex
	m      shard.Map
	strict bool
}

func newFakes(t testing.TB, n int) *fakes {
	fs := &fakes{t: t, strict: true, m: shard.Map{
		Version: 1, Cluster: "c1", Shards: fakeShards, Hash: shard.HashName, SessionTTL: 3000,
		Owners: make([]shard.Owner, fakeShards), Epochs: make([]shard.Epoch, fakeShards),
	}}
	for i := range n {
		f := newFake(t)
		fs.list = append(fs.list, f)
		fs.m.Nodes = append(fs.m.Nodes, shard.Node{ID: fmt.Sprint("n", i), Addr: f.ln.Addr().String(), State: shard.Alive})
	}
	for s := range fs.m.Owners {
		fs.m.Owners[s] = shard.Owner(s % n)
	}
	for i, f := range fs.list {
		fs.serve(i, f, nil)
	}
	return fs
}

// serve makes a node reply according to the map. The value of a key names the node. before, if
// not nil, may choose another reply.
func (fs *fakes) serve(i int, f *fake, before func(q query) (string, bool)) {
	f.handle(func(q query) (string, bool) {
		if q.verb == "lm" {
			return fs.lm(), true
		}
		if before != nil {
			if reply, ok := before(q); ok {
				return reply, true
			}
		}
		if reply, ok := fs.moved(i, q); ok {
			return reply, true
		}
		if q.verb == "lg" {
			return va(fmt.Sprint(q.key, " of ", i), "f0"), true
		}
		if q.verb == "lease-get" { // forwards
			return q.each(func(key string) string { return value(key, fmt.Sprint(key, " of ", fs.owner(key))) }), true
		}
		if q.verb == "lw" {
			return "HD L77 e5000", true
		}
		return "", false
	})
}

func (fs *fakes) owner(key string) shard.Owner {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.m.Owners[fs.m.Of([]byte(key))]
}

func (fs *fakes) lm() string {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	text, err := json.Marshal(fs.m)
	if err != nil {
		panic(err)
	}
	return fmt.Sprintf("VA %d m%d\r\n%s", len(text), fs.m.Version, text)
}

func (fs *fakes) moved(i int, q query) (string, bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	s := fs.m.Of([]byte(q.key))
	owner := fs.m.Owners[s]
	if !q.has("n") || !fs.strict || owner == shard.Owner(i) || owner == shard.NoOwner {
		return "", false
	}
	return fmt.Sprintf("MV %d m%d %s", s, fs.m.Version, fs.m.Nodes[owner].Addr), true
}

// change publishes the next version of the map.
func (fs *fakes) change(fn func(m *shard.Map)) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.m.Owners = slices.Clone(fs.m.Owners)
	fs.m.Nodes = slices.Clone(fs.m.Nodes)
	fs.m.Version++
	fn(&fs.m)
}

// all makes one node the owner of all shards.
func all(node shard.Owner) func(m *shard.Map) {
	return func(m *shard.Map) {
		for i := range m.Owners {
			m.Owners[i] = node
		}
	}
}

// key returns the i-th key that a node owns in the first map.
func (fs *fakes) key(node, i int) string {
	for n := 0; ; n++ {
		key := fmt.Sprint("key", n)
		if int(shard.Of([]byte(key), fakeShards))%len(fs.list) == node {
			if i--; i < 0 {
				return key
			}
		}
	}
}

// client returns a client that already has the shard map.
func (fs *fakes) client(change ...func(*Options)) *Client {
	c := fs.list[0].client(append([]func(*Options){func(o *Options) {
		o.MapEvery = time.Hour
		o.RequireCache = true
	}}, change...)...)
	_, err := c.Cluster(testCtx(fs.t))
	require.NoError(fs.t, err)
	require.Eventually(fs.t, func() bool { return c.router.Status().Routed }, time.Minute, time.Millisecond)
	return c
}

func (fs *fakes) addr(i int) string { return fs.list[i].ln.Addr().String() }

// asked returns the number of requests with these verbs, by node.
func (fs *fakes) asked(verbs ...string) []int {
	var n []int
	for _, f := range fs.list {
		n = append(n, len(f.seen(verbs...)))
	}
	return n
}

// keysRead returns the number of keys that were read, by node.
func (fs *fakes) keysRead() []int {
	n := fs.asked("lg")
	for i, f := range fs.list {
		for _, q := range f.seen("lease-get") {
			n[i] += len(q.keys())
		}
	}
	return n
}

func get(t testing.TB, c *Client, key string) string {
	v, err := c.Get(testCtx(t), key, func(context.Context, string) (Value, error) { return Value{}, errors.New("must not be loaded") })
	require.NoError(t, err)
	return string(v.Data)
}
