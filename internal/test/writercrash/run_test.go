package writercrash

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) {
	if os.Getenv(cacheVariable) != "" {
		if err := write(); err != nil {
			fmt.Fprintln(os.Stderr, "writer:", err)
			os.Exit(1)
		}
		return
	}
	os.Exit(process.Main(m))
}

func TestNoReadIsStaleWhateverDies(t *testing.T) {
	process.NeedsQuiet(t)
	t.Parallel()
	r := newRun(t, nil)
	if r == nil {
		return
	}
	r.play(func() bool { return r.checker.stale.Load() == 0 && !r.enough() })
	require.Zero(t, r.checker.stale.Load(), r.checker.first)
	require.True(t, r.enough(), "the run was incomplete after %v", patience)
}

// The same run, with a fence that does nothing, ends when it has found a stale read.
func TestWithoutAFenceReadsAreStale(t *testing.T) {
	process.NeedsQuiet(t)
	t.Parallel()
	r := newRun(t, noFence{})
	if r == nil {
		return
	}
	r.play(func() bool { return r.checker.stale.Load() == 0 })
	t.Log(r.checker.first)
	require.NotZero(t, r.checker.stale.Load())
}

type noFence struct{}

func (noFence) Fence(context.Context, string, uint32, uint64) error { return nil }

const (
	readers = 16
	writers = 8
	// patience limits a run. It is much longer than a run takes.
	patience = 5 * time.Minute
)

// length is the minimum length of a run.
type length struct {
	reads     int64
	rounds    int // of all faults of writers
	incidents int // of each kind
}

// runLength is short where other tests need the machine, too. Every fault and every incident happens at least once.
var runLength = func() length {
	if process.QuietMachine() {
		return length{reads: 200_000, rounds: 4, incidents: 2}
	}
	return length{reads: 10_000, rounds: 1, incidents: 1}
}()

// incident affects all writers, unlike a fault.
type incident struct {
	name   string
	happen func(r *run, more func() bool)
}

// incidents are spread over a run, so that clients recover from one before the next.
var incidents = slices.Repeat([]incident{
	{"reply to COMMIT lost", cut(database.CutAnswer)},
	{"COMMIT lost", cut(database.CutRequest)},
	{"COMMIT late", cut(database.CutLate)},
	{"server killed", killServer},
	{"reply to COMMIT lost", cut(database.CutAnswer)},
	{"COMMIT lost", cut(database.CutRequest)},
	{"COMMIT late", cut(database.CutLate)},
	{"database killed", func(r *run, _ func() bool) { require.NoError(r.t, r.source.Crash()) }},
}, runLength.incidents)

// cut cuts the connection of the next COMMIT.
func cut(at database.Cut) func(r *run, more func() bool) {
	return func(r *run, more func() bool) {
		r.proxy.Arm(at)
		r.await(more, r.proxy.HasCut)
	}
}

// killServer kills the server while a writer is stopped before COMMIT and its intent has expired. The restarted
// server must remember the intent.
func killServer(r *run, more func() bool) {
	restarted := make(chan struct{})
	defer close(restarted)
	r.await(more, func() bool {
		select {
		case r.stopped <- restarted:
			return true
		default:
			return false
		}
	})
	require.NoError(r.t, r.cache.Nodes[0].Kill())
	r.cache.Start(0)
}

// run has a server, a database, and a proxy between the database and the writers.
type run struct {
	t       *testing.T
	cache   *process.Cluster
	source  *database.Server
	proxy   *database.Proxy
	through string // the database's address through the proxy
	checker *checker
	plan    *plan
	// Every second reader can fence the database; the others read from it while a key is in doubt.
	fencing, plain *client.Client

	incidents map[string]int // that happened
	// stopped is received from while a writer is stopped before COMMIT. The writer stays stopped until the
	// channel that it gets is closed.
	stopped chan chan struct{}

	mu       sync.Mutex
	outcomes map[string]int // of updates
}

// newRun returns nil if tests must do without PostgreSQL. Without a fencer, readers use the database's fence.
func newRun(t *testing.T, fencer client.Fencer) *run {
	if !database.Postgres.Wanted(t) {
		return nil
	}
	r := &run{t: t, plan: newPlan(), incidents: map[string]int{}, stopped: make(chan chan struct{}), outcomes: map[string]int{}}
	var err error
	r.source, err = database.Postgres.Start()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.source.Stop()) })
	db, err := sql.Open("pgx", r.source.DSN("postgres"))
	require.NoError(t, err)
	db.SetMaxIdleConns(readers + 4)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	_, err = db.Exec(fmt.Sprintf("CREATE TABLE product AS SELECT id, 1 AS version FROM generate_series(0, %d) AS id; ALTER TABLE product ADD PRIMARY KEY (id)", products-1))
	require.NoError(t, err)
	u, err := url.Parse(r.source.DSN("postgres"))
	require.NoError(t, err)
	r.proxy, err = database.NewProxy(u.Host)
	require.NoError(t, err)
	t.Cleanup(r.proxy.Close)
	u.Host = r.proxy.Addr()
	r.through = u.String()

	// Two products share a shard, so a fence for one also rejects the writers of the other.
	r.cache = process.StartCluster(t, process.Options{Flags: []string{"--shards", fmt.Sprint(products / 2)}})
	fence := sqlfence.Postgres(db, sqlfence.Options{LockTimeout: 100 * time.Millisecond})
	r.checker = newChecker(db, fence)
	if fencer == nil {
		fencer = fence
	}
	r.fencing, r.plain = r.client(fencer), r.client(nil)
	info, err := r.plain.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, fence.Install(t.Context(), info.ID, info.Shards))
	return r
}

func (r *run) client(fencer client.Fencer) *client.Client {
	c, err := client.New(client.Options{Addr: r.cache.Listen(0), Fencer: fencer, MaxWait: 50 * time.Millisecond})
	require.NoError(r.t, err)
	r.t.Cleanup(func() { require.NoError(r.t, c.Close()) })
	return c
}

// play runs readers, writers and incidents while goOn returns true.
func (r *run) play(goOn func() bool) {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	var all sync.WaitGroup
	defer func() {
		cancel()
		all.Wait()
		r.report(time.Since(begun))
	}()
	all.Go(func() { r.checker.watch(ctx) })
	for i := range readers {
		c := []*client.Client{r.fencing, r.plain}[i%2]
		all.Go(func() {
			for ctx.Err() == nil {
				for range 20 {
					r.checker.read(ctx, c, rand.IntN(products))
				}
				time.Sleep(2 * time.Millisecond) // leaves time for the other processes
			}
		})
	}
	for range writers {
		all.Go(func() {
			for ctx.Err() == nil {
				if err := r.useWriter(ctx); err != nil && ctx.Err() == nil {
					r.t.Error(err)
					cancel()
				}
			}
		})
	}

	more := func() bool { return ctx.Err() == nil && goOn() }
	pace := runLength.rounds * r.plan.kinds() / len(incidents)
	for i, incident := range incidents {
		r.await(more, func() bool { return r.plan.total() >= pace*(i+1) })
		if more() {
			incident.happen(r, more)
			r.incidents[incident.name]++
		}
	}
	r.await(more, func() bool { return false })
}

// await waits until done returns true or more returns false.
func (r *run) await(more, done func() bool) {
	for more() && !done() {
		time.Sleep(5 * time.Millisecond)
	}
}

// enough reports whether the run has its minimum length.
func (r *run) enough() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outcomes[fencedOff] >= runLength.rounds && r.checker.reads.Load() >= runLength.reads && r.plan.rounds() >= runLength.rounds &&
		total(r.incidents) == len(incidents)
}

func total[K comparable](counts map[K]int) (n int) {
	for _, c := range counts {
		n += c
	}
	return n
}

func (r *run) report(took time.Duration) {
	c := r.checker
	r.t.Logf("%v: %d reads, %d hits, %d stale, %d failed; %d fences, %d failed", took.Round(time.Millisecond),
		c.reads.Load(), c.cached.Load(), c.stale.Load(), c.failed.Load(), r.fencing.Stats().Fences, r.fencing.Stats().FenceErrors)
	r.t.Logf("updates of writers that survived: %v", r.outcomes)
	r.t.Logf("%v; writers:%v", r.incidents, r.plan)
}
