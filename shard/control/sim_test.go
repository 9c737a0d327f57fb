package control

import (
	"container/heap"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

var (
	simSeed   = flag.Uint64("seed", 0, "run the simulation once, with this seed, and print every step")
	simFirst  = flag.Uint64("first", 1, "the first seed that TestSimulation tries")
	simRuns   = flag.Uint64("runs", 0, "how many seeds TestSimulation tries; 0 is 1200 when -run names it, and otherwise 200")
	simNotAll = flag.Bool("mutant", false, "do not require that each event of simMustSee has happened")
)

// maxSimRuns is the full length. `make simulations` plays it; other runs play a part.
const maxSimRuns = 1200

func simLength() uint64 {
	switch {
	case *simRuns != 0:
		return *simRuns
	case strings.Contains(flag.Lookup("test.run").Value.String(), "TestSimulation"):
		return maxSimRuns
	}
	return 200
}

// TestSimulation plays whole clusters, a minute or so each, with all kinds of faults: processes
// that pause, sleep, crash or run twice; links that are cut or slow, or repeat and reorder
// messages; clocks that run as differently as allowed, and wall clocks that jump; former
// leaders. After each event an observer that knows the true time checks the cluster
// (sim.check). A failure prints its events and its seed; -seed=N plays that run again.
func TestSimulation(t *testing.T) {
	process.NeedsTime(t)
	if *simSeed != 0 {
		s := newSim(*simSeed)
		s.trace = func(line string) { fmt.Fprintln(os.Stdout, line) }
		require.NoError(t, s.run())
		return
	}
	seen := make(map[string]int)
	var missing []string
	// Rare events may need more seeds than a short run plays.
	for i := uint64(0); i < simLength() || len(missing) > 0 && i < maxSimRuns; i++ {
		seed := *simFirst + i
		s := newSim(seed)
		s.seen = seen
		if err := s.run(); err != nil {
			again := newSim(seed)
			var lines []string
			again.trace = func(line string) { lines = append(lines, line) }
			require.EqualError(t, again.run(), err.Error(), "equal seeds must give equal runs")
			t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(lines[max(0, len(lines)-150):], "\n"))
		}
		if !*simNotAll && i+1 >= simLength() {
			missing = slices.DeleteFunc(slices.Clone(simMustSee), func(what string) bool { return seen[what] > 0 })
		}
	}
	for _, what := range slices.Sorted(maps.Keys(seen)) {
		t.Logf("%9d %s", seen[what], what)
	}
	require.Empty(t, missing, "the simulation never showed this")
}

// simMustSee is what must have happened in some run; otherwise the simulation tests too little.
var simMustSee = []string{
	"served", "opened cold", "opened moved", "epoch raised", "handover missing", "session ended", "slept",
	"entry of an old term", "leader deposed", "expired", "expiry refused", "released", "released by the lock",
	"registered again", "session resumed", "two processes of a node", "intent", "intent of an owner that is gone", "note refused",
	"doubt fenced", "moved with an intent", "opened closed", "quiet", "quiet refused", "cancelled", "snapshot taken over",
	"recovered", "TTL changed", "drained", "session drained", "removed", "late renewal granted nothing", "shards even at the end",
	"moved to the backup", "values resumed", "backup took over", "release refused",
	"offline", "offline values returned", "offline values given up",
}

const simSecond = int64(time.Second)

// sim is one run. Its time is the true time in nanoseconds, which no process knows.
type sim struct {
	rng    *rand.Rand
	now    int64
	events simEvents
	order  uint64

	nodes      int        // names n0 to n…
	procs      []*simProc // every process that may still do something
	cut        map[[2]int]bool
	fences     bool // a node in doubt soon fences the source
	fewIntents bool // intents are rare
	noFaults   bool // except drifting clocks and a slow network
	declares   bool // durable keys
	journals   bool
	shown      [maxSimShards]simShown
	log        simLog
	writers    []*simIntent // those that may still commit

	owners map[ShardEpoch]simOwner // the process that served a shard at an epoch
	newest map[shard.ID]uint64     // token of a shard
	lives  uint64
	births map[int]int // by node: how many of its data directories were removed

	writesJournal map[string]*simProc // by node

	err   error
	seen  map[string]int
	trace func(string)
}

type simOwner struct {
	proc    *simProc
	session shard.Session
}

// simEvent happens at its time, or when its process, if any, can act again.
type simEvent struct {
	at    int64
	order uint64
	proc  *simProc
	do    func()
}

type simEvents []simEvent

func (q simEvents) Len() int { return len(q) }
func (q simEvents) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].order < q[j].order
}
func (q simEvents) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *simEvents) Push(x any)   { *q = append(*q, x.(simEvent)) }
func (q *simEvents) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	*q = (*q)[:last]
	return e
}

func newSim(seed uint64) *sim {
	s := &sim{
		rng: rand.New(rand.NewPCG(seed, 1)), cut: make(map[[2]int]bool), births: make(map[int]int),
		owners: make(map[ShardEpoch]simOwner), newest: make(map[shard.ID]uint64),
	}
	s.nodes = []int{1, 2, 3, 3, 3, 5}[s.rng.IntN(6)]
	s.noFaults, s.fences, s.fewIntents = s.oneIn(6), !s.oneIn(3), s.oneIn(3)
	s.declares, s.journals, s.writesJournal = seed%3 == 0, seed%6 == 0, make(map[string]*simProc)
	settings := DefaultSettings()
	settings.TTL = time.Duration(1+s.rng.Int64N(4)) * time.Second
	settings.Intent = 5 * time.Second
	first := Init{Cluster: "c", Incarnation: 1, Settings: settings}
	for range 1 + s.rng.IntN(maxSimShards) {
		first.Shards = append(first.Shards, InitialShard{Epoch: 5})
	}
	s.log.base = new(State).Snapshot()
	s.log.state = new(State)
	s.commit(Encode(first), 0)
	for i := range s.nodes {
		s.commit(Encode(PutMember{Node: name(i), Birth: "b0", Weight: 1 + s.rng.Uint64N(3)}), 0)
	}
	for i := range s.nodes {
		s.start(i)
	}
	s.after(nil, 0, s.elect)
	s.after(nil, s.upTo(3*simSecond), s.injectFault)
	return s
}

func name(i int) string { return fmt.Sprintf("n%d", i) }

// oneIn is true once in n times.
func (s *sim) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

func (s *sim) upTo(d int64) int64 { return 1 + s.rng.Int64N(d) }

// delay is mostly short, and sometimes some seconds.
func (s *sim) delay() int64 {
	n := s.rng.IntN(30)
	if s.log.settled {
		n = 3
	}
	switch n {
	case 0:
		return s.upTo(4 * simSecond)
	case 1, 2:
		return s.upTo(simSecond / 2)
	}
	return s.upTo(simSecond / 50)
}

func (s *sim) after(p *simProc, d int64, do func()) {
	s.order++
	heap.Push(&s.events, simEvent{s.now + d, s.order, p, do})
}

func (s *sim) count(what string) {
	if s.seen != nil {
		s.seen[what]++
	}
}

func (s *sim) logf(format string, a ...any) {
	if s.trace != nil {
		s.trace(fmt.Sprintf("%8.3fs ", float64(s.now)/float64(simSecond)) + fmt.Sprintf(format, a...))
	}
}

func (s *sim) failf(format string, a ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format, a...)
	}
}

func (s *sim) run() error {
	s.play((15 + s.rng.Int64N(40)) * simSecond)
	if s.journals {
		s.failPower()
		s.play(s.now + s.upTo(3*int64(OfflineWait)))
	}
	if s.err == nil {
		s.settle()
	}
	return s.err
}

// play runs all events up to a time.
func (s *sim) play(end int64) {
	for len(s.events) > 0 && s.events[0].at <= end && s.err == nil {
		e := heap.Pop(&s.events).(simEvent)
		if p := e.proc; p != nil {
			if p.dead {
				continue
			}
			if p.stopped > e.at { // the paused process continues later
				e.at = p.stopped + s.rng.Int64N(simSecond/100)
				heap.Push(&s.events, e)
				continue
			}
		}
		s.now = e.at
		e.do()
		s.check()
	}
}

// settle heals everything. After a while every shard must be served, and the shards be
// balanced.
func (s *sim) settle() {
	s.logf("everything is healed")
	clear(s.cut)
	s.noFaults = true
	for _, p := range s.procs {
		p.stopped, p.asleep, p.since = min(p.stopped, s.now), min(p.asleep, s.now), min(p.since, s.now)
		p.stopping = false
	}
	for i := range s.nodes {
		if s.proc(i) == nil {
			s.start(i)
		}
		s.propose(s.log.newest(), Drain{Node: name(i)})
	}
	s.log.settled = true
	settle := 40 * simSecond
	if s.log.state.Incarnation > 1 {
		settle += 40 * simSecond // there may be a recovery to wait for
	}
	s.play(s.now + settle)
	if s.err != nil {
		return
	}
	for id := range s.log.state.Shards {
		if s.served(shard.ID(id)) == nil {
			s.failf("no node serves shard %d although everything was healed: %+v", id, s.log.state.Shards[id])
		}
	}
	if len(s.log.state.Offline) > 0 {
		s.failf("shards are offline at the end: %+v", s.log.state.Offline)
	}
	if due := s.log.state.BackupsDue(); due > 0 {
		s.failf("%d shards have no backup at the end", due)
	}
	g := Grantor{}
	g.Elected(0, s.log.state)
	if duties := g.Duties(0, s.log.state); len(duties) > 0 {
		s.failf("the shards are not balanced at the end: %+v", duties)
	}
	s.count("shards even at the end")
}
