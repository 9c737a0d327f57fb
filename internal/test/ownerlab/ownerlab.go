// Package ownerlab runs the data plane of a node with one shard and little memory, for tests of values that leave
// memory: to disk, to another node, to the next process.
package ownerlab

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/proof"
	"github.com/leasecache/leasecache/shard"
)

// Frames are what owner.Owner.Save has written.
type Frames [][]byte

// Write is the argument of Save.
func (f *Frames) Write(frame []byte) error {
	*f = append(*f, bytes.Clone(frame))
	return nil
}

// Reader returns the argument of Load.
func (f Frames) Reader() func() ([]byte, error) {
	return func() (frame []byte, err error) {
		if len(f) == 0 {
			return nil, io.EOF
		}
		frame, f = f[0], f[1:]
		return frame, nil
	}
}

// Fetching repeats a command until its key's value has come from disk.
func Fetching(w *owner.Owner, now int64, key []byte, command func() error) error {
	for {
		if err := command(); !errors.Is(err, owner.ErrOnDisk) {
			return err
		}
		f := w.NewFetch(0)
		f.Add(now, key)
		f.Read(time.Minute)
		f.Promote(now, key)
	}
}

// Options of a Node.
type Options struct {
	OnlyGuarded bool // for Owner.Load

	Dir   disk.Dir // nil: no tier
	Size  int64    // of the tier; 0 is 4 MiB
	Tags  int      // bumps that are remembered; 0 is 64
	Saved Frames
	Age   time.Duration         // of Saved
	Lost  func(owner.Loss, int) // may be nil
}

// Node is one process. Its methods fail the test at an error.
type Node struct {
	owner.Caller
	Cache *memory.Cache
	Tier  *disk.Tier
	Epoch shard.Epoch // of the last Serve
	Rules owner.Rules // for StopCleanly

	t       testing.TB
	began   time.Time
	fillers int
}

type keeper struct{ owner.Keeper }

func (keeper) Shards() uint32                          { return 1 }
func (keeper) Intents() error                          { return nil }
func (keeper) Fenced(shard.ID, uint64)                 {}
func (keeper) Quiet(context.Context, []shard.ID) error { return nil }

// Start starts a node with a session. Its shard is closed.
func Start(t testing.TB, o Options) *Node {
	cache, err := memory.New(memory.Options{Bytes: 600 << 10, MaxItem: 32 << 10, MaxPartitions: 1})
	require.NoError(t, err)
	n := &Node{Cache: cache, Rules: proof.Coverage{}, t: t, began: time.Now().Add(-time.Second)}
	if o.Dir != nil {
		n.Tier = disk.New(disk.Options{Dir: o.Dir, Size: cmp.Or(o.Size, 4<<20), Memory: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
	}
	limits := lease.DefaultLimits()
	limits.Tags = cmp.Or(o.Tags, 64)
	n.Owner = owner.New(owner.Options{
		Keeper: keeper{}, Cache: cache, Tier: n.Tier, Limits: limits, Clock: n.Now, Lost: o.Lost,
		Durable: durable.Node{Memory: func() int64 { return 64 << 20 }, Reserve: func(int64) {}},
	})
	_, err = n.Load(o.Saved.Reader(), o.Age, o.OnlyGuarded)
	require.NoError(t, err)
	n.Extend(1, math.MaxInt64)
	t.Cleanup(func() {
		n.Kill()
		require.NoError(t, cache.Close())
	})
	return n
}

// Now reads the node's clock.
func (n *Node) Now() int64 { return int64(time.Since(n.began)) }

// Serve opens the shard. moved may be nil.
func (n *Node) Serve(epoch shard.Epoch, moved *lease.Handover) *Node {
	n.Epoch = epoch
	require.NoError(n.t, n.Open(0, owner.Start{Epoch: epoch, Moved: moved, Noted: shard.Note{Fenced: true}}))
	return n
}

// Kill ends the node without saving anything.
func (n *Node) Kill() {
	require.NoError(n.t, n.Stop(context.Background()))
	if n.Tier != nil {
		n.Tier.Close(context.Background())
	}
}

// StopCleanly ends the node, and returns what it has saved.
func (n *Node) StopCleanly() (saved Frames) {
	require.NoError(n.t, n.Stop(context.Background()))
	_, err := n.Save(context.Background(), n.Rules, saved.Write)
	require.NoError(n.t, err)
	return saved
}

// Do executes a command on a key, whose value may have to come from disk.
func (n *Node) Do(key string, command func(now int64, hash uint64, key []byte) error) {
	now, k := n.Now(), []byte(key)
	require.NoError(n.t, Fetching(n.Owner, now, k, func() error { return command(now, shard.Hash(k), k) }))
}

// Store is a plain store. It reports whether the item was stored.
func (n *Node) Store(key string, mode lease.Mode, it lease.Item) bool {
	for n.Tier.Busy() { // no value is lost because the disk lags behind
		time.Sleep(100 * time.Microsecond)
	}
	var version lease.Token
	n.Do(key, func(now int64, hash uint64, key []byte) (err error) {
		version, err = n.Put(now, hash, key, mode, it)
		return err
	})
	return version != 0
}

// Set stores a value.
func (n *Node) Set(key, value string, tags ...string) {
	it := lease.Item{Value: []byte(value)}
	for _, tag := range tags {
		it.Tags = lease.AppendTag(it.Tags, []byte(tag))
	}
	n.Store(key, lease.Set, it)
}

type viewer lease.Item

func (v *viewer) View(it *lease.Item) {
	*v = viewer(*it)
	v.Value, v.Tags = bytes.Clone(it.Value), bytes.Clone(it.Tags)
}

// Item reads a key; the zero Item is a miss.
func (n *Node) Item(key string) lease.Item {
	var v viewer
	n.Do(key, func(now int64, hash uint64, key []byte) error {
		_, err := n.Get(now, hash, key, &v)
		return err
	})
	return lease.Item(v)
}

// Value reads a key; "" is a miss.
func (n *Node) Value(key string) string { return string(n.Item(key).Value) }

// Void invalidates a key.
func (n *Node) Void(key string) {
	n.Do(key, func(now int64, hash uint64, key []byte) error {
		_, err := n.Invalidate(now, hash, key, 0)
		return err
	})
}

// Bump invalidates a tag.
func (n *Node) Bump(tag string) {
	_, err := n.BumpTag(n.Now(), []byte(tag), nil)
	require.NoError(n.t, err)
}

// OnDisk reports whether the value of a key is on disk only.
func (n *Node) OnDisk(key string) bool {
	_, err := n.Inspect(n.Now(), shard.Hash([]byte(key)), []byte(key))
	return errors.Is(err, owner.ErrOnDisk)
}

// Evict stores other values, until all that were never read have left memory.
func (n *Node) Evict() {
	for range 80 {
		n.fillers++
		n.Set(fmt.Sprint("filler", n.fillers), strings.Repeat("f", 8<<10))
	}
}
