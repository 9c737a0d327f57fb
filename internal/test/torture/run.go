package main

import (
	"context"
	"database/sql"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// overtime is how long a run goes on after its length if a required figure is still missing, as on a busy machine.
const overtime = 15 * time.Minute

// run is what workloads and faults share.
type run struct {
	scope
	options
	table table
	families

	postgres *database.Server
	standby  standby
	mariaDB  *mariaDB // nil unless the follower follows it
	db       *sql.DB
	fence    *sqlfence.Fence
	cluster
	clusterID string
	apps      []*app
	follower  follower
	durable   durableKeys
	truce     sync.RWMutex // a truce locks it, and the faults that it excludes share it
	resting   atomic.Bool  // whether all workloads except the cached queries skip their steps

	figures    figures
	timeline   timeline
	violations violations
	tasks      sync.WaitGroup
}

// torture does a run, prints its result, and reports whether it passed. It ends early with ctx.
func torture(ctx context.Context, o options) (passed bool) {
	r := &run{options: o}
	r.ctx, r.end = context.WithCancel(ctx)
	r.families = addFamilies(&r.table)
	fmt.Printf("torture: seed %d, %v, nodes of %s\n", o.seed, o.length, o.server)
	r.tasks.Go(func() {
		defer r.end()
		r.startDatabase()
		r.startCluster()
		r.startApps()
		if r.hasFollower() {
			r.installFollower()
		}
		r.play()
	})
	r.tasks.Wait()
	r.close()

	r.violations.print(os.Stdout, &r.timeline, time.Now())
	fmt.Println()
	r.figures.snapshot().print(os.Stdout)
	reads, values := r.violations.count()
	fmt.Printf("%10d  violations\n", reads)
	stale := counts{}
	for kind, n := range values {
		stale["different stale values: "+kind] = n
	}
	stale.print(os.Stdout)

	failures := r.failed()
	if reads > 0 {
		failures = append(failures, fmt.Sprintf("%d violations", reads))
	}
	if ctx.Err() != nil {
		failures = append(failures, "the run was interrupted")
	}
	for _, failure := range failures {
		fmt.Printf("FAILED, seed %d: %s\n", o.seed, failure)
	}
	if len(failures) == 0 {
		fmt.Printf("passed, seed %d\n", o.seed)
	}
	return len(failures) == 0
}

// play starts workloads and faults, and returns when the run is over.
func (r *run) play() {
	workloads := slices.DeleteFunc(workloadsOf(r.options), func(w workload) bool { return !r.selects(w.name) })
	for _, w := range workloads {
		for i := range w.workers {
			step := w.start(r, r.random(fmt.Sprint(w.name, i)))
			r.tasks.Go(func() {
				for r.sleep(w.pause) {
					if w.name == cachedQueries || !r.resting.Load() {
						step()
					}
				}
			})
		}
	}
	if r.selects(cachedQueries) && !r.followMariaDB {
		r.tasks.Go(r.holdTruces)
	}
	var faults []fault
	for _, l := range lanesOf(r) {
		l.faults = slices.DeleteFunc(l.faults, func(f fault) bool { return !r.selects(f.name) })
		if len(l.faults) == 0 {
			continue
		}
		faults = append(faults, l.faults...)
		r.tasks.Go(func() { r.causeFaults(l) })
	}
	r.watch(required(r.options, workloads, faults))
}

// random returns the random numbers of one actor, which depend on the seed and its name alone.
func (r *run) random(actor string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(actor))
	return rand.New(rand.NewPCG(r.seed, h.Sum64()))
}

func (r *run) causeFaults(l lane) {
	order := r.random(l.name)
	for round := slices.Clone(l.faults); ; {
		order.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
		for _, f := range round {
			rng := rand.New(rand.NewPCG(order.Uint64(), 0)) // a fault that is repeated does not change the later ones
			r.awaitProgress(between(rng, l.calm/2, l.calm*3/2), longestCalm, calmProgress, l.progress)
			for r.running() && !r.attempt(l, f, rng) {
				r.sleep(250 * time.Millisecond)
			}
			if !r.running() {
				return
			}
			r.figures.add(faultsOf+f.name, 1)
		}
	}
}

func between(rng *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(rng.Int64N(int64(most-least)))
}

// watch prints progress and violations until the length is over and all required figures have counted something.
func (r *run) watch(required []string) {
	began := time.Now()
	var peak float64
	last, lastAt, shown := counts{}, began, began
	for r.sleep(time.Second) {
		now, c := time.Now(), r.figures.snapshot()
		peak = max(peak, float64(c[tagBumps]-last[tagBumps])/now.Sub(lastAt).Seconds())
		last, lastAt = c, now
		r.violations.print(os.Stdout, &r.timeline, now.Add(-movesBefore))
		took, missing := now.Sub(began), c.missing(required)
		if now.Sub(shown) >= min(max(took/10, 10*time.Second), time.Minute) {
			shown = now
			reads, _ := r.violations.count()
			fmt.Printf("%s  %v: %d reads, %d lt, %d moves, %d faults, %d violations\n",
				clock(now), took.Round(time.Second), c["reads"], c[tagBumps], c[movesDone], c.sum(faultsOf), reads)
		}
		if took >= r.length && len(missing) == 0 {
			break
		}
		if took >= r.length+overtime || took >= r.length && r.only != "" {
			r.failf("the run has shown too little: these figures are 0: %q", missing)
		}
	}
	took := time.Since(began)
	fmt.Printf("ran for %v; lt a second: %.0f on average, outages included, and %.0f in the best second\n",
		took.Round(time.Second), float64(r.figures.snapshot()[tagBumps])/took.Seconds(), peak)
}
