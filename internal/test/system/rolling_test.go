//go:build !race

// The measured times are promised without the race detector.

package system

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestRollingRestart restarts all nodes, one after the other, under load. On a busy machine sessions are
// long, so that none expires because of the load. A node that stopped without a handover would then leave
// its shards without an owner for longer than the whole test takes.
func TestRollingRestart(t *testing.T) {
	process.NeedsQuiet(t)
	process.NeedsCluster(t)
	t.Parallel()
	var flags []string
	least := 0.9
	if process.QuietMachine() {
		least = 0.999
	} else {
		flags = []string{"--session-ttl", longSession.String(), "--shards", "256"}
	}
	c := startRollingCluster(t, flags...)
	w := &workload{c: c, failed: make(map[string]int)}
	begun := time.Now()
	machine := new(scenario) // only for the time in which the test did not run
	go machine.watchStalls(t.Context())
	stop := w.start(8)
	time.Sleep(time.Second)
	for i := range c.Nodes {
		stopped, even := c.restart(i)
		t.Logf("n%d stopped within %v, owned its part %v after its restart", i+1, stopped.Round(time.Millisecond), even.Round(time.Millisecond))
	}
	stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	bad := 0
	for what, n := range w.failed {
		bad += n
		t.Logf("%d × %s", n, what)
	}
	part := float64(w.done-bad) / float64(w.done)
	t.Logf("%d commands, %.4f %% of them done; the slowest took %v", w.done, 100*part, w.slowest.Round(time.Millisecond))
	require.Greater(t, w.done, 1000)
	// Even a quiet machine may stall the test for a moment, see stage.inTime.
	stalled := float64(machine.stalled.Load()) / float64(time.Since(begun))
	t.Logf("the test was stalled for %.2f %% of the time", 100*stalled)
	require.GreaterOrEqual(t, part, least-stalled)
}

// workload is a number of clients. Each changes to another node when its node stops.
type workload struct {
	c  *rollingCluster
	mu sync.Mutex

	done    int
	failed  map[string]int
	slowest time.Duration
}

func (w *workload) start(clients int) (stop func()) {
	var all sync.WaitGroup
	end := make(chan struct{})
	for i := range clients {
		all.Go(func() { w.client(i, end) })
	}
	return func() { close(end); all.Wait() }
}

func (w *workload) client(i int, end <-chan struct{}) {
	rng := rand.New(rand.NewPCG(uint64(i), 1))
	var a *lineConn
	var at *string
	for n := i; ; {
		select {
		case <-end:
			if a != nil {
				a.nc.Close()
			}
			return
		case <-time.After(time.Millisecond):
		}
		// An operator removes a node from the clients' lists before the restart.
		if a != nil && w.c.addrs[n%3].Load() != at {
			a.nc.Close()
			a = nil
		}
		if a == nil {
			n++
			if at = w.c.addrs[n%3].Load(); at == nil {
				continue
			}
			var err error
			if a, err = dialLine(*at); err != nil {
				continue
			}
		}
		if err := w.one(a, rng); err != nil {
			a.nc.Close()
			a = nil
		}
	}
}

func (w *workload) one(a *lineConn, rng *rand.Rand) error {
	key := fmt.Sprintf("k%d", rng.IntN(20000))
	verb, rest := "get", "\r\n"
	switch n := rng.IntN(100); {
	case n < 10:
		verb, rest = "set", " 0 0 1\r\nv\r\n"
	case n < 20:
		verb = "ld"
	case n < 40:
		verb = "lg"
	}
	reply, err := w.count(a, verb, key, rest)
	if err == nil && strings.HasPrefix(reply, "LE ") {
		_, err = w.count(a, "ls", key, " 1 "+strings.Fields(reply)[1]+"\r\nv\r\n")
	}
	return err
}

// count runs a command and counts it. A rejected fill is not a failure.
func (w *workload) count(a *lineConn, verb, key, rest string) (string, error) {
	begin := time.Now()
	reply, err := a.send(verb + " " + key + rest)
	took := time.Since(begin)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.done++
	w.slowest = max(w.slowest, took)
	switch {
	case err != nil:
		w.failed[verb+": "+numbers.ReplaceAllString(err.Error(), "#")]++
	case strings.Contains(reply, "ERROR"):
		w.failed[verb+": "+numbers.ReplaceAllString(reply, "#")]++
	}
	return reply, err
}
