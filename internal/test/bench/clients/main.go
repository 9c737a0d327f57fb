// Command clients compares typed caches of the Go client with what one would write with rueidis and encoding/json on Valkey. It
// prints the table of docs/reference/benchmarks/parts.md.
//
//	go -C internal/test/bench/clients run .
//
// It needs Linux, two cores, taskset, valkey-server, memcached and PostgreSQL.
// The servers get one core and this program another, as if they
// had two machines. If the kernel chose, that would decide the figures of a lone caller.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"runtime/pprof"
	"sync"
	"time"
)

type options struct {
	only, profile string
	turns         int
	round         time.Duration
}

func main() {
	var o options
	flag.IntVar(&o.turns, "turns", 9, "rounds of each side in a row")
	flag.DurationVar(&o.round, "round", 300*time.Millisecond, "length of a round")
	flag.StringVar(&o.only, "only", "", "a pattern for the names of the rows")
	flag.StringVar(&o.profile, "profile", "",
		"write a profile of the first row to this file, with 64 callers and without the rival")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Stdout, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

const crowd = 64

func run(ctx context.Context, out io.Writer, o options) error {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "leasecache-clients-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := buildPrograms(ctx, dir); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var servers sync.WaitGroup
	defer servers.Wait()
	defer stop()
	s, err := connect(ctx, &servers, dir)
	if err != nil {
		return err
	}
	defer s.close()
	// This stands for the live memory of a service, without which the collector would run hundreds of times a second.
	defer runtime.KeepAlive(make([]byte, 64<<20))

	fmt.Fprintf(out, "| call | µs of CPU time | 1 caller | %d callers |\n|---|---:|---:|---:|\n", crowd)
	for _, row := range rows {
		if !only.MatchString(row.name) {
			continue
		}
		t, err := row.prepare(ctx, s)
		if err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
		if o.profile != "" {
			return profile(ctx, t, o)
		}
		cells, err := t.cells(ctx, o)
		if err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
		fmt.Fprintf(out, "| %s | %s |\n", row.name, cells)
		s.endRow()
	}
	return nil
}

// cells returns our CPU time in a crowd, and the ratios of wall time and CPU time. A caller who pauses has no crowd.
func (t *trial) cells(ctx context.Context, o options) (string, error) {
	_, alone, err := t.compare(ctx, 1, o)
	if err != nil || t.pause > 0 {
		return fmt.Sprintf(" | %.2f / %.2f | ", alone.wall, alone.processor), err
	}
	ours, many, err := t.compare(ctx, crowd, o)
	return fmt.Sprintf("%.1f | %.2f / %.2f | %.2f / %.2f",
		ours.processor, alone.wall, alone.processor, many.wall, many.processor), err
}

func profile(ctx context.Context, t *trial, o options) error {
	file, err := os.Create(o.profile)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := pprof.StartCPUProfile(file); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	for range o.turns {
		if _, err := t.measureOurs(ctx, crowd, o.round); err != nil {
			return err
		}
	}
	return nil
}
