package durable

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

const (
	testMemory = 1 << 20
	testTTL    = 3 * time.Second
)

var carts = shard.Declaration{Changes: 1, Prefixes: shard.Prefixes{"cart:", "job:"}, Since: []uint64{1, 1}}

// node is a Store with one shard, in a bubble.
type node struct {
	*Store
	t      *testing.T
	number shard.Session
	lock   sync.Mutex
	memory atomic.Int64

	cut, closed atomic.Bool  // it gets no batches; its gate is closed
	delay       atomic.Int64 // of the batches that it gets
	lastBatch   atomic.Pointer[[]byte]
	received    atomic.Int64 // bytes
	lacksBytes  atomic.Bool  // it refuses records without their bytes, as after they have expired here
}

// withNodes runs a test in which a owns the shard, and b is its backup.
func withNodes(t *testing.T, test func(t *testing.T, a, b, c *node)) {
	bubble.Test(t, func(t *testing.T) {
		var nodes [3]*node
		call := func(c peer.Call) error {
			to, batch := nodes[c.Node[0]-'1'], bytes.Clone(c.Payload[0])
			if to.cut.Load() {
				return peer.ErrUnreachable
			}
			to.lastBatch.Store(&batch)
			to.received.Add(int64(len(batch)))
			time.AfterFunc(time.Duration(to.delay.Load()), func() { c.Done(to.receive(batch), true, nil) })
			return nil
		}
		for i := range nodes {
			nodes[i] = newNode(t, shard.Session(i+1), call)
		}
		nodes[0].own(1, 10, nodes[1].as(11), shard.Receiver{})
		defer time.Sleep(time.Minute) // for the batches under way
		for _, n := range nodes {
			defer n.Stop()
		}
		test(t, nodes[0], nodes[1], nodes[2])
	})
}

func newNode(t *testing.T, number shard.Session, call func(peer.Call) error) *node {
	n := &node{t: t, number: number}
	n.memory.Store(testMemory)
	origin := time.Now().Add(-time.Duration(number) * time.Hour)
	n.Store = New(Config{
		Shards: 1, Lock: func(shard.ID) sync.Locker { return &n.lock },
		Serves: func(shard.ID, int64) bool { return !n.closed.Load() }, Clock: func() int64 { return int64(time.Since(origin)) },
		Node: Node{Call: call, Memory: n.memory.Load, Reserve: func(int64) {}},
	})
	n.Declare(number, testTTL, carts)
	return n
}

func (n *node) receive(batch []byte) []byte {
	const firstKeyLen = batchHead + 4 + sectionHead + 4 + atKeyLen - atVersion
	if n.lacksBytes.Load() && len(batch) > firstKeyLen && batch[firstKeyLen] == 0 {
		return []byte{0, 0}
	}
	return n.Receive(batch)
}

func (n *node) as(id uint64) shard.Receiver {
	return shard.Receiver{ID: id, Session: n.number, Node: fmt.Sprint(n.number)}
}

func (n *node) own(epoch shard.Epoch, id uint64, backup, next shard.Receiver) {
	n.Assume(shard.Role{Index: 100, Values: id, Owns: true, Epoch: epoch, Backup: backup, Next: next})
	synctest.Wait()
}

// reply says whether the reply to a command "waits", has "left" or has "failed".
type reply func() string

func (n *node) command(key string, do func(s *Shard, key []byte)) reply {
	var wait Wait
	n.each(func(s *Shard) {
		do(s, []byte(key))
		wait.AddKey(s, []byte(key))
	})
	var state atomic.Value
	state.Store("left")
	if len(wait) > 0 {
		state.Store("waits")
		wait.Then(func(ok bool) { state.Store(map[bool]string{true: "left", false: "failed"}[ok]) })
	}
	synctest.Wait()
	return func() string {
		synctest.Wait()
		return state.Load().(string)
	}
}

func (n *node) put(key string, it lease.Item) (r reply, err error) {
	r = n.command(key, func(s *Shard, key []byte) { err = s.Put(0, key, it) })
	return r, err
}

func (n *node) set(key, value string) reply {
	r, err := n.put(key, lease.Item{Value: []byte(value)})
	require.NoError(n.t, err)
	return r
}

func (n *node) delete(key string) reply {
	return n.command(key, func(s *Shard, key []byte) { s.Delete(0, key) })
}

func (n *node) touch(key string, ttl time.Duration) reply {
	return n.command(key, func(s *Shard, key []byte) {
		it, _ := s.Peek(0, key, n.Clock())
		it.Expires = n.Clock() + int64(ttl)
		s.Update(0, key, it)
	})
}

func (n *node) get(key string) reply {
	return n.command(key, func(s *Shard, key []byte) { s.Get(0, key, n.Clock()) })
}

func (n *node) item(key string) (it lease.Item) {
	synctest.Wait()
	n.each(func(s *Shard) {
		it, _ = s.Look([]byte(key), n.Clock())
		it.Value = bytes.Clone(it.Value) // it is valid only under the lock
	})
	return it
}

func (n *node) value(key string) string { return string(n.item(key).Value) }
