package lease

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// flusher is a table, and the complete list of its flushes.
type flusher struct {
	*Table
	all PrefixFloors
}

func newFlusher() *flusher {
	return &flusher{Table: New(NewSequence(1), newMapStore(), NewTagTable(2, tagSecret), DefaultLimits(), Start{})}
}

func (f *flusher) flush(root, rest string) {
	f.FlushPrefix(second, root+rest, len(root))
	f.all = append(f.all, PrefixFloor{Prefix: root + rest, Floor: f.Last()})
}

func (f *flusher) floorOf(key string) Token { return max(f.Floor(), f.PrefixFloors().Of([]byte(key))) }

// exact returns the floor that a key would have if nothing were merged.
func (f *flusher) exact(key string) (floor Token) {
	for _, p := range f.all {
		if strings.HasPrefix(key, p.Prefix) {
			floor = p.Floor
		}
	}
	return floor
}

func (f *flusher) requireNoneForgotten(t *testing.T) {
	for _, p := range f.all {
		require.GreaterOrEqual(t, f.floorOf(p.Prefix+"key"), p.Floor, p.Prefix)
	}
}

func TestFewPrefixFloorsAreExact(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	word := func(most int) string { return strconv.FormatUint(1<<20+rng.Uint64N(1<<20), 2)[1:][:1+rng.IntN(most)] }
	f := newFlusher()
	for range 1000 {
		f.flush("", word(6)) // there are 126, which nest
		key := word(8)
		require.Equal(t, f.exact(key), f.floorOf(key))
	}
}

// The roots nest, and so do the prefixes. A flush lowers no floor, and raises none outside of its root.
func TestRule_MergedPrefixFloorsStayWithinTheirRoot(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	roots := []string{"", "1", "10", "2", "21"}
	word := func() string { return strconv.FormatUint(1<<40+rng.Uint64N(1<<40), 3)[3:][:6+rng.IntN(3)] }
	keys, floors := make([]string, 200), make([]Token, 200)
	for i := range keys {
		keys[i] = word() + word()
	}
	f, merged := newFlusher(), false
	for range 2500 {
		root := roots[rng.IntN(len(roots))]
		f.flush(root, word())
		for i, key := range keys {
			floor, last := f.floorOf(key), f.all[len(f.all)-1]
			switch {
			case strings.HasPrefix(key, last.Prefix):
				require.Equal(t, last.Floor, floor)
			case floor != floors[i]:
				require.Greater(t, floor, floors[i])
				require.True(t, strings.HasPrefix(key, root), "%s, after a flush in %q", key, root)
				merged = true
			}
			floors[i] = floor
		}
	}
	require.True(t, merged)
	f.requireNoneForgotten(t)
	l := f.PrefixFloors()
	require.True(t, slices.IsSortedFunc(l, func(a, b PrefixFloor) int { return strings.Compare(a.Prefix, b.Prefix) }))
	for i, p := range l {
		_, to := l.within(p.Prefix)
		for _, longer := range l[i+1 : to] {
			require.Greater(t, longer.Floor, p.Floor, "the longest match is the newest, as readers of saved values assume")
		}
	}
}

func TestManyPrefixesReachOnlySimilarKeys(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	t.Run("numbered", func(t *testing.T) {
		f := newFlusher()
		for n := range 5000 {
			f.flush("", fmt.Sprintf("tenant%d:", n))
		}
		require.LessOrEqual(t, len(f.PrefixFloors()), ExactPrefixFloors)
		f.requireNoneForgotten(t)
		for _, key := range []string{"sessions:1", "t", "tenants:1", "tenant:1"} {
			require.Zero(t, f.floorOf(key), key)
		}
	})
	t.Run("random", func(t *testing.T) {
		f := newFlusher()
		for n := range 3000 {
			f.flush("", fmt.Sprintf("%016x:", rng.Uint64()))
			if n == MaxPrefixFloors-1 {
				require.Equal(t, MaxPrefixFloors, len(f.PrefixFloors()), "they have too little in common to be merged early")
			}
		}
		require.LessOrEqual(t, len(f.PrefixFloors()), MaxPrefixFloors)
		f.requireNoneForgotten(t)
		for _, key := range []string{"sessions:1", "auth:1", "cookie:1"} {
			require.Zero(t, f.floorOf(key), key)
		}
	})
}

func TestOneRootLeavesRoomForOthers(t *testing.T) {
	rng, f := rand.New(rand.NewPCG(7, 8)), newFlusher()
	for range 3000 {
		f.flush("a:", fmt.Sprintf("%016x:", rng.Uint64()))
	}
	for n := range ExactPrefixFloors {
		f.flush("b:", fmt.Sprintf("%d:", n))
	}
	require.Zero(t, f.floorOf("b:session"))
	require.Zero(t, f.floorOf("b:1000:"))
}

func TestManyRootsGetFewPrefixFloorsEach(t *testing.T) {
	const tenants = 100
	f := newFlusher()
	for n := range tenants * 50 {
		f.flush(fmt.Sprintf("t%d:", n/50), fmt.Sprintf("%d:", n))
	}
	require.LessOrEqual(t, len(f.PrefixFloors()), manyPrefixFloors+tenants*fewPrefixFloors)
	for n := range ExactPrefixFloors {
		f.flush("", fmt.Sprintf("admin:%d:", n))
	}
	require.Zero(t, f.floorOf("admin:x"), "the tenants have not used up the floors of all keys")
	f.requireNoneForgotten(t)

	f.Flush(second, second)
	f.flush("", "a")
	require.Len(t, f.PrefixFloors(), 1, "a flush of all keys makes the others needless")
}
