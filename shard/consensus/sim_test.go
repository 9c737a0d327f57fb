package consensus_test

import (
	"encoding/binary"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus"
)

var (
	simSeed  = flag.Uint64("seed", 0, "run the simulation of whole nodes with this seed only, and print its events")
	simFirst = flag.Uint64("first", 1, "the first seed that TestSimulation tries")
	simOf    = flag.String("faults", "", "only these faults of TestSimulation, by name, with commas; see allFaults")
	simOne   = flag.Bool("one", false, "TestSimulation stops after the first seed that fails")
	simRuns  = flag.Uint64("runs", 0, "how many seeds TestSimulation tries; 0 is 1000 if -run names it, and otherwise 40")

	simBounded = flag.Duration("bounded", 0, "all intents of TestSimulation are bounded, with this length")
)

const simShards = 4

// simLength returns how many seeds to play. The full number takes minutes, so only runs that name
// the simulation have it, such as `make simulations`.
func simLength() uint64 {
	switch {
	case *simRuns != 0:
		return *simRuns
	case strings.Contains(flag.Lookup("test.run").Value.String(), "TestSimulation"):
		return maxSimRuns
	}
	return 40
}

const maxSimRuns = 1000

// sim is one run of a cluster of three or five whole nodes: the Node with its raft, the
// connections, the Keeper and an owner.Owner. It runs in a bubble of testing/synctest, where
// time passes only when all goroutines wait. So half a minute takes some tens of milliseconds,
// and the true time is known.
//
// The seed decides faults and clients. The order of goroutines and raft's random numbers are
// not fixed, so a failing seed fails again often, but not always.
type sim struct {
	t          *testing.T
	rng        *rand.Rand
	seed       uint64
	begin      time.Time
	dir        string
	ttl        time.Duration
	bug        bug
	faults     []fault                // the possible ones; nil: all
	onHandover func(*plane, shard.ID) // called when a handover begins; may be nil
	net        *consensus.SimNet
	nodes      []*simNode
	src        *source
	procs      sync.WaitGroup
	tasks      sync.WaitGroup // clients
	ended      chan struct{}  // closed: clients stop

	mu       sync.Mutex // guards the following fields; nothing blocks under it
	broken   string     // the first broken promise
	planes   []*plane
	openings [simShards][]opening
	seen     map[string]int
	lines    []string
}

func newSim(t *testing.T, seed uint64, dir string, b bug) *sim {
	s := &sim{
		t: t, rng: rand.New(rand.NewPCG(seed, 3)), seed: seed, begin: time.Now(), dir: dir, bug: b,
		ended: make(chan struct{}), seen: make(map[string]int),
	}
	s.ttl = []time.Duration{1500 * time.Millisecond, 2 * time.Second, 3 * time.Second}[s.rng.IntN(3)]
	jitter := rand.New(rand.NewPCG(seed, 4))
	s.net = consensus.NewSimNet(func(d time.Duration) time.Duration { return d/10 + time.Duration(jitter.Int64N(int64(d))) })
	s.src = newSource()
	fastest := 1.2
	if b == bugDrift {
		fastest = 1.7
	}
	for _, name := range []string{"n1", "n2", "n3"} {
		// Mostly the fastest and slowest clocks allowed.
		rate := []float64{1, 1, fastest, fastest, 1 + (fastest-1)*s.rng.Float64()}[s.rng.IntN(5)]
		n := s.newNode(name, rate)
		n.clock.one = b == bugOneClock
		s.nodes = append(s.nodes, n)
	}
	return s
}

// run plays one seed and returns the first broken promise, or "".
func (s *sim) run(play func()) string {
	for i, n := range s.founders() {
		n.start()
		if i == 0 {
			s.wait("the first node serves all shards", 20*time.Second, s.allServed)
		}
	}
	s.wait("all nodes vote", 20*time.Second, s.allVote)
	if !s.failed() {
		play()
	}
	close(s.ended)
	s.tasks.Wait()
	for _, n := range s.nodes {
		n.pause.end()
		n.disk.heal()
		if n.proc != nil {
			n.proc.kill(false)
		}
	}
	s.procs.Wait()
	time.Sleep(time.Second) // for writes that their nodes have abandoned
	for _, w := range s.planes {
		w.end()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.broken
}

func (s *sim) logf(format string, a ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logLocked(format, a...)
}

func (s *sim) logLocked(format string, a ...any) {
	line := fmt.Sprintf("%8.3fs ", time.Since(s.begin).Seconds()) + fmt.Sprintf(format, a...)
	if *simSeed != 0 {
		fmt.Fprintln(os.Stdout, line)
	}
	s.lines = append(s.lines, line)
}

func (s *sim) count(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[what]++
}

func (s *sim) failf(format string, a ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failLocked(format, a...)
}

func (s *sim) failLocked(format string, a ...any) {
	s.logLocked("BROKEN: "+format, a...)
	if s.broken == "" {
		s.broken = fmt.Sprintf(format, a...)
	}
}

func (s *sim) failed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.broken != ""
}

func (s *sim) logger(node string) *slog.Logger {
	if *simSeed == 0 || !testing.Verbose() {
		return nil
	}
	return slog.New(slog.NewTextHandler(os.Stdout, nil)).With("at", node)
}

func (s *sim) allVote() bool {
	for _, n := range s.founders() {
		if n.proc == nil || n.proc.node.Voters() != len(s.founders()) {
			return false
		}
	}
	return true
}

// allServed reports whether each shard is served, by the owner's own clocks.
func (s *sim) allServed() bool {
	for id := range shard.ID(simShards) {
		if s.serves(id) == nil {
			return false
		}
	}
	return true
}

func (s *sim) serves(id shard.ID) *plane {
	for _, n := range s.nodes {
		if w := n.proc.serving(); w != nil && w.answers(id) {
			return w
		}
	}
	return nil
}

// keeper returns a node's keeper, with the bug of a mutant.
func (s *sim) keeper(k *consensus.Keeper) owner.Keeper {
	if s.bug == bugNoNote {
		return noNotes{k}
	}
	return k
}

// simDir returns a directory in memory if possible, as nodes sync every write.
func simDir(t *testing.T) string {
	if at, err := os.MkdirTemp("/dev/shm", "leasecache-sim"); err == nil {
		t.Cleanup(func() { _ = os.RemoveAll(at) })
		return at
	}
	return t.TempDir()
}

// simulate plays a seed in its own bubble.
func simulate(t *testing.T, seed uint64, b bug, play func(*sim) func()) (broken string, s *sim) {
	dir := simDir(t)
	bubble.Test(t, func(t *testing.T) {
		s = newSim(t, seed, dir, b)
		broken = s.run(play(s))
	})
	return broken, s
}

// playFaults plays the faults that the flags name.
func playFaults(s *sim) func() {
	for name := range strings.SplitSeq(*simOf, ",") {
		if name != "" {
			require.Contains(s.t, allFaults, name)
			s.faults = append(s.faults, allFaults[name])
		}
	}
	if s.faults == nil {
		s.addNodes()
	}
	return s.play
}

// TestSimulation plays clusters of whole nodes with all kinds of faults. An observer that knows
// the true time checks every opening and every request, and clients check every value. A
// failure prints its events and its seed; -seed=N plays that run again.
func TestSimulation(t *testing.T) {
	process.NeedsTime(t)
	if *simSeed != 0 {
		broken, _ := simulate(t, *simSeed, 0, playFaults)
		require.Empty(t, broken)
		return
	}
	var mu sync.Mutex
	var enough atomic.Bool
	seen := make(map[string]int)
	began := time.Now()
	play := func(t *testing.T, seed uint64) {
		t.Parallel()
		if *simOne && enough.Load() {
			return
		}
		broken, s := simulate(t, seed, 0, playFaults)
		mu.Lock()
		defer mu.Unlock()
		for what, n := range s.seen {
			seen[what] += n
		}
		if broken != "" {
			enough.Store(true)
			t.Fatalf("seed %d: %s\n%s", seed, broken, strings.Join(s.lines[max(0, len(s.lines)-150):], "\n"))
		}
	}
	var missing []string
	runs := uint64(0)
	// Rare events may need more seeds than a short run plays.
	for step := simLength(); runs == 0 || len(missing) > 0 && runs < maxSimRuns && !enough.Load(); runs += step {
		t.Run("runs", func(t *testing.T) {
			for seed := *simFirst + runs; seed < *simFirst+runs+step; seed++ {
				t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) { play(t, seed) })
			}
		})
		if *simOf == "" {
			missing = slices.DeleteFunc(slices.Clone(simMustSee), func(what string) bool { return seen[what] > 0 })
		}
	}
	for _, what := range slices.Sorted(maps.Keys(seen)) {
		t.Logf("%9d %s", seen[what], what)
	}
	t.Logf("%d runs in %v", runs, time.Since(began))
	if !enough.Load() {
		require.Empty(t, missing, "never simulated")
	}
}

// simMustSee lists events that must happen in some run; otherwise the simulation tests too little.
var simMustSee = []string{
	"a shard is opened", "a command succeeds", "a command succeeds late", "a hit", "a value is stored", "a fill is rejected",
	"a read is rejected", "a read waits", "a key is closed", "the source is fenced", "an invalidation",
	"an intent", "an intent is rejected", "a commit under an intent", "a writer dies", "a writer is slow",
	"a writer is fenced", "a bounded writer is too late", "a drain is committed", "a shard is handed over", "a shard is taken over", "a node becomes a zombie",
	"a node is removed", "a node joins", "a snapshot is installed", "a node applies nothing", "a node applies nothing, and shall lead", "a shard cannot be opened",
	"the disk of a node is slow", "all disks are slow", "all disks stall",
	"a value has moved", "a value has outlived a restart", "a node has hits on disk",
}

func valueOf(version uint64) []byte { return binary.BigEndian.AppendUint64(nil, version) }

func versionOf(value []byte) uint64 { return binary.BigEndian.Uint64(value) }

var _ consensus.Host = (*plane)(nil)
