package local

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The index agrees with a map while its tables grow and shrink, and a reader meanwhile always finds the copies that stay.
func TestIndexAgreesWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	names := []uint64{0, 1, 64, 1<<64 - 1, 1<<64 - 65}
	for range 3000 {
		names = append(names, random.Uint64())
	}
	var x index
	staying := make([]Copy, 100)
	for i := range staying {
		staying[i].name = random.Uint64()
		x.add(&staying[i])
	}
	var isOver atomic.Bool
	var reader sync.WaitGroup
	defer reader.Wait()
	defer isOver.Store(true)
	reader.Go(func() {
		for i := 0; !isOver.Load(); i++ {
			c := &staying[i%len(staying)]
			if !assert.Same(t, c, x.get(c.name)) {
				return
			}
		}
	})

	model := make(map[uint64]*Copy)
	for _, share := range []float64{0.9, 0.1, 0.5, 0} {
		for range 15_000 {
			name := names[random.IntN(len(names))]
			require.True(t, model[name] == x.get(name))
			require.False(t, x.remove(&Copy{name: name}), "another copy of that name stays")
			if old := model[name]; old != nil {
				require.True(t, x.remove(old))
				delete(model, name)
			}
			if random.Float64() < share {
				model[name] = &Copy{name: name}
				x.add(model[name])
			}
		}
		size := 0
		for i := range x {
			size += len(*x[i].slots.Load())
		}
		require.LessOrEqual(t, size, 4*(len(model)+len(staying))+2*minSlots*len(x))
	}
}
