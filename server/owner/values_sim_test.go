package owner_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/internal/test/process"
)

// TestValuesSimulation mixes commands with evictions, late reads, moves, restarts and their failures. A read returns the
// key's last value, or none; and after a miss there is none. A reader with leases gets the same, unless it is from before a failover.
func TestValuesSimulation(t *testing.T) {
	process.NeedsTime(t)
	seen := make(map[string]int)
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := valuesSim{t: t, r: rand.New(rand.NewPCG(seed, 1)), seen: seen, want: make(map[string]string), sign: 1, signs: make(map[string]uint64)}
				for i := range s.nodes {
					s.dirs[i] = new(memdisk.Dir)
					s.start(i, nil)
				}
				s.nodes[0].Serve(5, nil)
				for s.step = range 4000 {
					s.command()
					s.event()
					synctest.Wait()
				}
			})
		})
	}
	for _, what := range []string{"hit in memory", "hit on disk", "moved", "restarted", "crashed", "cancelled", "former history"} {
		require.Positive(t, seen[what], what)
	}
}

type valuesSim struct {
	t     *testing.T
	r     *rand.Rand
	seen  map[string]int
	nodes [2]*ownerlab.Node // the owner first
	dirs  [2]*memdisk.Dir
	move  *move
	late  func() // the end of a read from disk
	want  map[string]string
	step  int
	sign  uint64
	signs map[string]uint64 // under which each value was stored
}

func (s *valuesSim) start(i int, saved ownerlab.Frames) *ownerlab.Node {
	s.nodes[i] = ownerlab.Start(s.t, ownerlab.Options{Dir: s.dirs[i], Size: 1 << 20, Tags: 8, Saved: saved})
	return s.nodes[i]
}

func (s *valuesSim) command() {
	n, key := s.nodes[0], fmt.Sprintf("%03d", s.r.IntN(200))
	tag := key[1:]
	switch c := s.r.IntN(100); {
	case c < 35:
		s.want[key] = fmt.Sprint(s.step, " ") + strings.Repeat("v", s.r.IntN(16<<10))
		s.signs[key] = s.sign
		n.Set(key, s.want[key], []string{tag}[:key[0]-'0']...)
	case c < 40:
		n.Do(key, func(now int64, hash uint64, key []byte) error {
			_, err := n.Invalidate(now, hash, key, int64(c%2)*int64(time.Hour))
			return err
		})
		delete(s.want, key)
	case c < 42:
		n.Bump(tag)
		delete(s.want, "1"+tag)
	case c < 44:
		if s.late != nil {
			s.late()
		}
		f := n.NewFetch(0)
		f.Add(n.Now(), []byte(key))
		f.Read(time.Second)
		s.late = func() { f.Promote(n.Now(), []byte(key)) }
	default:
		where := map[bool]string{false: "hit in memory", true: "hit on disk"}[n.OnDisk(key)]
		got := n.Value(key)
		if got == "" {
			delete(s.want, key)
			return
		}
		require.True(s.t, got == s.want[key], "step %d: %s of %s: %.8q, want %.8q", s.step, where, key, got, s.want[key])
		s.seen[where]++
		if s.signs[key] != s.sign {
			s.seen["former history"]++
			got = ""
		}
		require.True(s.t, leasedValue(n, key, s.sign) == got, "step %d: %s with a lease", s.step, key)
	}
}

func (s *valuesSim) event() {
	n, what := s.nodes[0], ""
	switch e := s.r.IntN(2000); {
	case e < 1:
		require.NoError(s.t, n.Flush(n.Now(), 0, nil))
		clear(s.want)
	case e == 1989:
		n.NameHistory(n.Now(), s.sign) // after a crash the shard has none
		if changed, _ := n.NameHistory(n.Now(), s.sign+1); changed > 0 {
			s.sign++
		}
	case e >= 1990:
		prefix := fmt.Sprintf("%02d", s.r.IntN(20))
		require.NoError(s.t, n.FlushPrefix(n.Now(), prefix, 0, nil))
		maps.DeleteFunc(s.want, func(key, _ string) bool { return strings.HasPrefix(key, prefix) })
	case e < 4:
		what = "restarted"
		s.start(0, n.StopCleanly()).Serve(n.Epoch+1, nil)
	case s.move == nil:
		if e < 14 {
			s.move = beginMove(s.t, n, s.nodes[1])
		}
	case e < 8:
		what = "crashed"
		n.Kill()
		s.start(0, nil)
		s.nodes[1].Serve(n.Epoch+1, nil)
	case e < 12:
		what = "cancelled"
		n.Epoch++
		n.Raise(0, n.Epoch)
	case e < 36:
		what = "moved"
		s.move.finish()
	case e < 800:
		s.move.step()
	}
	if what == "moved" || what == "crashed" {
		slices.Reverse(s.nodes[:])
		slices.Reverse(s.dirs[:])
	}
	if what != "" {
		s.seen[what]++
		s.move = nil
	}
}
