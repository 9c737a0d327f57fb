package durable

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/storage/diskbudget"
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
	disk   *memoryDisk

	cut, closed atomic.Bool  // it gets no batches; its gate is closed
	delay       atomic.Int64 // of the batches that it gets
	lastBatch   atomic.Pointer[[]byte]
	lane        atomic.Pointer[chan struct{}] // closed when that has arrived, because a lane keeps the order
	received    atomic.Int64                  // bytes
	lacksBytes  atomic.Bool                   // it refuses records without their bytes, as after they have expired here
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
			delivered := make(chan struct{})
			previous := to.lane.Swap(&delivered)
			time.AfterFunc(time.Duration(to.delay.Load()), func() {
				defer close(delivered)
				if previous != nil {
					<-*previous
				}
				to.receive(batch, func(r []byte) { c.Done(r, true, nil) })
			})
			return nil
		}
		for i := range nodes {
			nodes[i] = newNode(t, shard.Session(i+1), call)
			nodes[i].begin()
		}
		nodes[0].own(1, 10, nodes[1].as(11), shard.Receiver{})
		defer time.Sleep(time.Minute) // for the batches under way
		for _, n := range nodes {
			defer n.Stop()
			defer n.disk.hangs.Store(false)
			defer n.disk.budget.Store(nil)
		}
		test(t, nodes[0], nodes[1], nodes[2])
	})
}

func newNode(t *testing.T, number shard.Session, call func(peer.Call) error) *node {
	n := &node{t: t, number: number, disk: &memoryDisk{rows: make(map[string][]byte)}}
	n.memory.Store(testMemory)
	origin := time.Now().Add(-time.Duration(number) * time.Hour)
	n.Store = New(Config{
		Shards: 1, Lock: func(shard.ID) sync.Locker { return &n.lock },
		Serves: func(shard.ID, int64) bool { return !n.closed.Load() }, Clock: func() int64 { return int64(time.Since(origin)) },
		Node: Node{Call: call, Memory: n.memory.Load, Reserve: func(int64) {}},
	})
	return n
}

// testFiles opens the disk of a node, which takes some time.
type testFiles struct {
	of       *node
	openTime time.Duration
}

func (f testFiles) Memory() int64 { return 0 }
func (f testFiles) Discard()      { f.of.disk.remove() }

func (f testFiles) Open() (Disk, error) {
	time.Sleep(f.openTime)
	return f.of.disk, nil
}

func (n *node) begin() {
	n.UseJournal(testFiles{of: n})
	n.Declare(n.number, testTTL, carts)
}

// afterCrash returns a node without a session that has read what the disk has now.
func (n *node) afterCrash() *node {
	synctest.Wait()
	next := newNode(n.t, n.number+3, n.Call)
	n.t.Cleanup(next.Stop)
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	next.disk.rows = maps.Clone(n.disk.rows)
	require.NoError(n.t, next.ReadJournal(func(visit func(key, value []byte) error) (err error) {
		for _, key := range slices.Sorted(maps.Keys(n.disk.rows)) {
			err = errors.Join(err, visit([]byte(key), n.disk.rows[key]))
		}
		return err
	}))
	return next
}

// memoryDisk has the rows that are synced.
type memoryDisk struct {
	hangs   atomic.Bool
	commits atomic.Int64
	written atomic.Int64 // bytes of values
	pending []func()

	budget          atomic.Pointer[diskbudget.Budget] // what Budget returns; nil is plenty of space
	rowBytes, limit atomic.Int64                      // of the last Budget and the last Shrink

	mu   sync.Mutex
	rows map[string][]byte
}

func (d *memoryDisk) Set(key, value []byte) {
	k, v := string(key), bytes.Clone(value)
	d.written.Add(int64(len(v)))
	d.pending = append(d.pending, func() { d.rows[k] = v })
}

func (d *memoryDisk) Delete(key []byte) { d.DeleteRange(key, append(bytes.Clone(key), 0)) }

func (d *memoryDisk) DeleteRange(from, next []byte) {
	first, end := string(from), string(next)
	d.pending = append(d.pending, func() { maps.DeleteFunc(d.rows, func(k string, _ []byte) bool { return first <= k && k < end }) })
}

func (d *memoryDisk) Commit() error {
	for d.hangs.Load() {
		time.Sleep(time.Millisecond)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, apply := range d.pending {
		apply()
	}
	d.pending = nil
	d.commits.Add(1)
	return nil
}

func (d *memoryDisk) Budget(rowBytes int64) diskbudget.Budget {
	d.rowBytes.Store(rowBytes)
	if b := d.budget.Load(); b != nil {
		return *b
	}
	return diskbudget.Budget{Volume: 1 << 40, Spare: 1 << 40}
}

func (d *memoryDisk) Shrink(_, limit int64) { d.limit.Store(limit) }

func (d *memoryDisk) Close() error { return nil }

func (d *memoryDisk) remove() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.rows)
}

func (d *memoryDisk) len() int {
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.rows)
}

// take returns the result of a batch, or nil if that waits.
func (n *node) take(batch []byte) []byte {
	results := make(chan []byte, 1)
	n.Receive(batch, func(r []byte) { results <- r })
	synctest.Wait()
	if len(results) == 0 {
		return nil
	}
	return <-results
}

func (n *node) receive(batch []byte, reply func([]byte)) {
	const firstKeyLen = batchHead + 4 + sectionHead + 4 + atKeyLen - atVersion
	if n.lacksBytes.Load() && len(batch) > firstKeyLen && batch[firstKeyLen] == 0 {
		reply([]byte{0, 0})
		return
	}
	n.Receive(batch, reply)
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

// slide is a read that gives the value a new life.
func (n *node) slide(key string, ttl time.Duration) reply {
	return n.command(key, func(s *Shard, key []byte) {
		it, _ := s.Peek(0, key, n.Clock())
		it.Expires = n.Clock() + int64(ttl)
		require.NoError(n.t, s.AdmitSlide(key, n.Clock(), it.Expires))
		defer s.EndCommand()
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
