package owner

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
)

// equalView compares a value with another one.
type equalView struct {
	want []byte
	same bool
}

func (v *equalView) View(it *lease.Item) { v.same = bytes.Equal(v.want, it.Value) }

// The gate of a shard closes and opens again while a large value is copied:
//
//	1 Half of the value is copied. 2 A planned move closes the gate, so the next step fails, and the
//	command is executed. 3 Just before it takes the lock, the move is cancelled.
//	4 If the command used the copy, readers would get half of the value.
func TestHalfACopyIsNotUsed(t *testing.T) {
	cache, err := memory.New(memory.Options{Bytes: 64 << 20, MaxItem: 2 * memory.LargeValue})
	require.NoError(t, err)
	k := newKeeper(1)
	w := New(Options{Keeper: k, Cache: cache, Limits: lease.DefaultLimits(), Clock: realTime})
	openAll(t, w, k)
	defer func() {
		require.NoError(t, w.Stop(t.Context()))
		require.NoError(t, cache.Close())
	}()
	hash, key := hashOf("k")
	for i, interrupted := range []bool{false, true} {
		value := bytes.Repeat([]byte{byte('a' + i)}, memory.LargeValue)
		v := &memory.Staged{Value: value}
		for steps := 0; w.Stage(realTime(), hash, v); steps++ {
			if interrupted && steps == 3 {
				_, ok := w.Leave(0, 5)
				require.True(t, ok)
			}
		}
		if interrupted {
			w.Raise(0, 6)
		}
		before := cache.Stats().Bytes
		_, err = w.caller().Put(realTime(), hash, key, lease.Set, lease.Item{Value: value})
		require.NoError(t, err)
		if !interrupted {
			require.LessOrEqual(t, cache.Stats().Bytes, before, "the copy was used")
		}
		got := &equalView{want: value}
		hit, err := w.caller().Get(realTime(), hash, key, got)
		require.NoError(t, err)
		require.True(t, hit && got.same)
		w.Unstage(hash, v)
		_, err = w.caller().Delete(realTime(), hash, key)
		require.NoError(t, err)
		require.Zero(t, cache.Stats().Items)
	}
}
