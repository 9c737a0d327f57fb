// Command clients compares the Go client with gomemcache and rueidis, each with its own server, in
// wall time, processor time of client and server, and allocations, for each key that is read. Every read is a
// hit of 100 bytes.
//
//	go -C internal/test/bench/clients run .
//
// It needs memcached and redis-server. The clients take turns in short rounds, and the ratios compare
// the rounds of one turn, so that other load on the machine affects all clients alike.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"text/tabwriter"
	"time"
)

const (
	valueLength   = 100
	keyCount      = 1000
	maxGoroutines = 1000
)

// load is one way to read.
type load struct {
	name       string
	goroutines int
	batch      int // keys of each read
}

var loads = []load{
	{"1 goroutine", 1, 1},
	{"64 goroutines", 64, 1},
	{"1,000 goroutines", maxGoroutines, 1},
	{"100 keys, 16 goroutines", 16, 100},
}

// cost is what one key took.
type cost struct{ wall, client, server, allocs float64 } // times in µs

func main() {
	turns := flag.Int("turns", 15, "rounds of each client and load")
	round := flag.Duration("round", 200*time.Millisecond, "length of a round")
	only := flag.String("only", "", "run only the loads whose name contains this text")
	server := flag.String("leasecached", "", "the server program [built from this repository]")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, *server, *only, *turns, *round)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, server, only string, turns int, round time.Duration) error {
	ctx, stop := context.WithCancel(ctx)
	var servers sync.WaitGroup
	defer servers.Wait()
	defer stop()
	readers, err := connect(ctx, &servers, server)
	if err != nil {
		return err
	}
	keys := make([]string, keyCount)
	for i, id := range rand.Perm(keyCount) { // a program's keys are rarely sorted
		keys[i] = fmt.Sprintf("product:%06d", id)
	}
	for _, r := range readers {
		defer r.close()
		for _, key := range keys {
			if err := r.set(ctx, key, make([]byte, valueLength)); err != nil {
				return fmt.Errorf("%s: %w", r.name, err)
			}
		}
	}
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(out, "µs a key\t")
	for _, r := range readers {
		fmt.Fprintf(out, "%s\t", r.name)
	}
	for _, r := range readers[1:] {
		fmt.Fprintf(out, "ratio to %s\t", r.name)
	}
	fmt.Fprintln(out, "processor µs of client\tof server\tallocations\t")
	for _, l := range loads {
		if !strings.Contains(l.name, only) {
			continue
		}
		costs, err := compare(ctx, readers, keys, l, turns, round)
		if err != nil {
			return err
		}
		writeRow(out, l.name, costs)
	}
	return out.Flush()
}

// connect starts the servers and returns a reader for each, leasecache first.
func connect(ctx context.Context, servers *sync.WaitGroup, leasecached string) ([]*reader, error) {
	if leasecached == "" {
		dir, err := os.MkdirTemp("", "leasecache-clients-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir) // the running server does not need the file
		if leasecached, err = buildLeasecached(ctx, dir); err != nil {
			return nil, err
		}
	}
	memcached := []string{"memcached", "-l", "127.0.0.1", "-p", "$PORT", "-U", "0", "-t", "1", "-c", "4096"}
	if os.Geteuid() == 0 {
		memcached = append(memcached, "-u", "root")
	}
	var readers []*reader
	for _, s := range []struct {
		command []string
		connect func(addr string) (*reader, error)
	}{
		{[]string{leasecached, "--listen", "127.0.0.1:$PORT", "--admin", "none", "--threads", "1", "--ephemeral", "--log-level", "warn"}, leasecacheReader},
		{memcached, gomemcacheReader},
		{[]string{"redis-server", "--bind", "127.0.0.1", "--port", "$PORT", "--save", "", "--loglevel", "warning"}, rueidisReader},
	} {
		addr, pid, err := startServer(ctx, servers, s.command[0], s.command[1:]...)
		if err != nil {
			return nil, err
		}
		r, err := s.connect(addr)
		if err != nil {
			return nil, err
		}
		r.server = pid
		readers = append(readers, r)
	}
	return readers, nil
}

// compare returns the costs by reader and turn. The first turn, in which connections are opened, does
// not count.
func compare(ctx context.Context, readers []*reader, keys []string, l load, turns int, round time.Duration) ([][]cost, error) {
	costs := make([][]cost, len(readers))
	for turn := range turns + 1 {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		for i := range readers {
			i = (i + turn) % len(readers) // no client always follows the same one
			c, err := measure(readers[i], keys, l, round)
			if err != nil {
				return nil, fmt.Errorf("%s, %s: %w", readers[i].name, l.name, err)
			}
			if turn > 0 {
				costs[i] = append(costs[i], c)
			}
		}
	}
	return costs, nil
}

// measure reads for the length of a round. The reads have a context without end, with which rueidis
// is fastest.
func measure(r *reader, keys []string, l load, round time.Duration) (cost, error) {
	var readers, warm sync.WaitGroup
	var over atomic.Bool
	var done atomic.Int64
	var failed atomic.Pointer[error]
	start := make(chan struct{})
	read := func(at int) int {
		at %= len(keys) - l.batch + 1
		if err := r.read(context.Background(), keys[at:at+l.batch]); err != nil {
			cause := err // so that only a failure allocates memory
			failed.Store(&cause)
			over.Store(true)
		}
		return at + l.batch
	}
	warm.Add(l.goroutines)
	for g := range l.goroutines {
		readers.Go(func() {
			at := read(g * 7) // so that the goroutine's stack has its size
			warm.Done()
			<-start
			n := 0
			for ; !over.Load(); n++ {
				at = read(at)
			}
			done.Add(int64(n * l.batch))
		})
	}
	warm.Wait()
	runtime.GC()
	served := serverTime(r.server)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began, used := time.Now(), processorTime()
	timer := time.AfterFunc(round, func() { over.Store(true) })
	defer timer.Stop()
	close(start)
	readers.Wait()
	wall, processor := time.Since(began), processorTime()-used
	runtime.ReadMemStats(&after)
	served = serverTime(r.server) - served
	if err := failed.Load(); err != nil {
		return cost{}, *err
	}
	n := float64(done.Load())
	return cost{
		wall: float64(wall) / n / 1e3, client: float64(processor) / n / 1e3, server: float64(served) / n / 1e3,
		allocs: float64(after.Mallocs-before.Mallocs) / n,
	}, nil
}

// processorTime is what this process has used.
func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // never fails with these arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// read reads keys and checks that each has a value.
func (r *reader) read(ctx context.Context, keys []string) error {
	if len(keys) == 1 {
		value, err := r.get(ctx, keys[0])
		if err == nil && len(value) != valueLength {
			err = errMiss
		}
		return err
	}
	found, err := r.multi(ctx, keys)
	if err == nil && found != len(keys) {
		err = errMiss
	}
	return err
}

// writeRow writes the medians. A ratio is the median of the ratios of the turns.
func writeRow(out *tabwriter.Writer, name string, costs [][]cost) {
	fmt.Fprintf(out, "%s\t", name)
	for _, list := range costs {
		fmt.Fprintf(out, "%.2f\t", median(list, func(_ int, c cost) float64 { return c.wall }))
	}
	for _, other := range costs[1:] {
		fmt.Fprintf(out, "%.2f\t", median(costs[0], func(turn int, c cost) float64 { return c.wall / other[turn].wall }))
	}
	for _, value := range []func(int, cost) float64{
		func(_ int, c cost) float64 { return c.client },
		func(_ int, c cost) float64 { return c.server },
		func(_ int, c cost) float64 { return c.allocs },
	} {
		for i, list := range costs {
			fmt.Fprintf(out, "%s%.2f", strings.Repeat(" / ", min(i, 1)), median(list, value))
		}
		fmt.Fprint(out, "\t")
	}
	fmt.Fprintln(out)
}

func median(list []cost, value func(turn int, c cost) float64) float64 {
	values := make([]float64, len(list))
	for i, c := range list {
		values[i] = value(i, c)
	}
	slices.Sort(values)
	return values[len(values)/2]
}
