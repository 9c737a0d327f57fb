package client

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// fencer records the calls of Fence.
type fencer struct {
	mu     sync.Mutex
	tokens []uint64
	shards []uint32
	err    error
	during func()
}

func (f *fencer) Fence(_ context.Context, cluster string, shard uint32, token uint64) error {
	if f.during != nil {
		f.during()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if cluster != "c1" {
		return errors.New("wrong cluster " + cluster)
	}
	f.tokens, f.shards = append(f.tokens, token), append(f.shards, shard)
	return f.err
}

// TestSchedule_H3_FenceBeforeLoadInDoubt: and the fill carries the flag D.
func TestSchedule_H3_FenceBeforeLoadInDoubt(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L70 e10000 D70")
	var fen fencer
	c := f.client(func(o *Options) { o.Fencer = &fen })
	l := &loads{value: Value{Data: []byte("v")}, first: func() { require.Equal(t, []uint64{70}, fen.tokens) }}
	v, err := c.Get(testCtx(t), "k", l.load)
	require.NoError(t, err)
	require.True(t, v.Cached)
	require.Equal(t, 1, l.count())
	require.True(t, f.seen("lg")[0].has("D"))
	require.True(t, f.seen("ls")[0].has("D"))
	require.Equal(t, ClusterInfo{ID: "c1", Shards: 16}.Shard("k"), fen.shards[0])
	require.Equal(t, uint64(1), c.Stats().Fences)
}

// TestSchedule_H10c_UnknownFenceIsNoFence: without an acknowledged fence nothing is filled, and
// the lease is released before the load.
func TestSchedule_H10c_UnknownFenceIsNoFence(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L70 e10000 D70")
	fen := fencer{err: errors.New("connection lost in COMMIT")}
	c := f.client(func(o *Options) { o.Fencer = &fen })
	l := &loads{value: Value{Data: []byte("v")}, first: func() { require.Len(t, f.seen("la"), 1) }}
	v, err := c.Get(testCtx(t), "k", l.load)
	require.NoError(t, err)
	require.Equal(t, "v", string(v.Data))
	require.False(t, v.Cached)
	require.Empty(t, f.seen("ls"))
	require.Equal(t, uint64(1), c.Stats().FenceErrors)
}

type hangingFencer struct{}

func (hangingFencer) Fence(ctx context.Context, _ string, _ uint32, _ uint64) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestHangingFenceEndsWithLease(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L9 e200 D9")
	c := f.client(func(o *Options) {
		o.Fencer = hangingFencer{}
	})
	l := &loads{value: Value{Data: []byte("v")}}
	v, err := c.Get(context.Background(), "k", l.load)
	require.NoError(t, err)
	require.Equal(t, "v", string(v.Data))
	require.False(t, v.Cached)
	require.Empty(t, f.seen("ls"))
}

func TestDoubtLeaseWithoutFencer(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L70 e10000 D70")
	v, err := f.client().Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("v")}}).load)
	require.NoError(t, err)
	require.False(t, v.Cached)
	require.Empty(t, f.seen("ls"))
	require.Len(t, f.seen("la"), 1)
}
