// Command bench measures leasecached beside memcached and Valkey or Redis with one load generator, and what it
// costs to keep the cache right in front of PostgreSQL. One processor core is for the load, another one
// for the server. It writes docs/reference/benchmarks.md, the results behind it, and the README's figures.
//
// It runs on Linux. `make bench` runs everything; -help lists the options.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/internal/test/bench/experiment"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
	"github.com/leasecache/leasecache/internal/test/database"
)

// limit ends a run that hangs; a full one takes less.
const limit = time.Hour

// published is the directory of the page whose figures the README repeats.
const published = "docs/reference"

func main() {
	if err := run(os.Args[1:], os.Stderr); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// options are the command line.
type options struct {
	mode, out, only, base string
	render                bool
	scale                 experiment.Scale
	log                   io.Writer
}

func parse(args []string, log io.Writer) (*options, error) {
	o := &options{log: log}
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.SetOutput(log)
	fs.Usage = func() {
		fmt.Fprint(log, `Measures leasecached beside memcached and Valkey or Redis, and in front of PostgreSQL, and writes
docs/reference/benchmarks.md.

  make bench               everything, in some 45 minutes
  make bench BENCH=quick   everything in short, in some minutes; written to bin/bench

MEMCACHED and REDIS name the rivals to compare with, several with commas; without them, it is the installed ones.
REDIS may name valkey-server.

`)
		fs.PrintDefaults()
	}
	fs.StringVar(&o.mode, "mode", "full", "full or quick")
	fs.StringVar(&o.out, "out", "", "directory of the page (docs, for quick runs bin/bench)")
	fs.StringVar(&o.only, "run", strings.Join(report.Order(), ","), "experiments")
	fs.StringVar(&o.base, "base", "", "another leasecached to compare with; flags for it may follow the path")
	fs.BoolVar(&o.render, "render", false, "only write the page again from the results beside it")
	if err := fs.Parse(args); err != nil {
		return nil, err
	}
	scales := map[string]func() experiment.Scale{"full": experiment.Full, "quick": experiment.Quick}
	if scales[o.mode] == nil {
		return nil, fmt.Errorf("-mode %s: it is full or quick", o.mode)
	}
	o.scale = scales[o.mode]()
	o.out = cmp.Or(o.out, map[string]string{"full": published, "quick": "bin/bench"}[o.mode])
	for name := range strings.SplitSeq(o.only, ",") {
		if !slices.Contains(report.Order(), name) {
			return nil, fmt.Errorf("-run %s: no such experiment; the experiments are %s", name, strings.Join(report.Order(), ", "))
		}
	}
	return o, nil
}

func (o *options) logf(format string, args ...any) { fmt.Fprintf(o.log, format+"\n", args...) }

// write writes the page from the stored results, and with the published page also the README's figures.
func (o *options) write() error {
	if err := report.Render(o.out); err != nil || filepath.Clean(o.out) != published {
		return err
	}
	return report.RenderReadme(o.out, "README.md")
}

func run(args []string, log io.Writer) error {
	o, err := parse(args, log)
	if err != nil {
		return err
	}
	if o.render {
		return o.write()
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	dir, err := os.MkdirTemp("", "leasecache-bench-build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	compile := exec.CommandContext(ctx, "go", "build", "-o", dir, "github.com/leasecache/leasecache/cmd/leasecached")
	compile.Env = append(os.Environ(), "CGO_ENABLED=0") // as in make package
	if out, err := compile.CombinedOutput(); err != nil {
		return fmt.Errorf("build leasecached: %w\n%s", err, out)
	}
	kinds, missing, err := o.kinds(filepath.Join(dir, "leasecached"))
	if err != nil {
		return err
	}
	cores, err := target.Pin()
	if err != nil {
		return err
	}
	b := &experiment.Bench{Cores: cores, Kinds: kinds, Scale: o.scale, Log: o.logf}
	return errors.Join(o.measure(ctx, b, missing), b.Close())
}

// kinds finds the servers: this tree's, another one to compare with if any, and the rivals.
func (o *options) kinds(own string) (kinds []*target.Kind, missing []string, err error) {
	find := func(f target.Family, command string) *target.Kind {
		k, failed := target.Find(f, command)
		if failed != nil {
			err = errors.Join(err, failed)
			return nil
		}
		kinds = append(kinds, k)
		return k
	}
	find(target.Leasecached, own)
	if o.base != "" {
		if k := find(target.Leasecached, o.base); k != nil {
			k.Name = strings.Join(append([]string{k.Name, "(base)"}, k.Flags...), " ")
		}
	}
	for _, r := range []struct {
		family            target.Family
		variable, program string
	}{{target.Memcached, "MEMCACHED", "memcached"}, {target.Redis, "REDIS", "redis-server"}} {
		named := os.Getenv(r.variable)
		if _, failed := exec.LookPath(r.program); named == "" && failed != nil {
			o.logf("not installed: %s", r.program)
			missing = append(missing, string(r.family))
			continue
		}
		for command := range strings.SplitSeq(cmp.Or(named, r.program), ",") {
			find(r.family, command)
		}
	}
	return kinds, missing, err
}

// measure runs the chosen experiments, also those after one that failed. It writes the page after each, so
// that an interrupted run leaves its results.
func (o *options) measure(ctx context.Context, b *experiment.Bench, missing []string) error {
	dir := filepath.Join(o.out, report.Dir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	began := time.Now()
	var failed []error
	for _, e := range experiment.All {
		if !slices.Contains(strings.Split(o.only, ","), e.Name) || ctx.Err() != nil {
			continue
		}
		start := time.Now()
		o.logf("%s, %v after the start", e.Name, start.Sub(began).Round(time.Second))
		points, err := e.Run(ctx, b)
		if errors.Is(err, database.ErrNotInstalled) {
			o.logf("skipping %s, and keeping its section: %v", e.Name, err)
			continue
		}
		if err != nil {
			o.logf("%s failed: %v", e.Name, err)
			failed = append(failed, fmt.Errorf("%s: %w", e.Name, err))
			continue
		}
		r := &report.Run{
			Experiment: e.Name, Mode: o.mode, Command: fmt.Sprintf("go run ./internal/test/bench -mode %s -run %s", o.mode, e.Name),
			Began: start.UTC().Truncate(time.Second), Seconds: time.Since(start).Round(time.Second).Seconds(),
			Machine: target.Machine(), Points: points,
		}
		kinds := b.Kinds[:1]
		if !e.Alone {
			kinds, r.Missing = b.Kinds, missing
		}
		for _, k := range kinds {
			r.Servers = append(r.Servers, report.Server{Name: k.Name, Family: string(k.Family), Version: k.Version})
		}
		if err := errors.Join(r.Write(dir), o.write()); err != nil {
			return err
		}
	}
	o.logf("done after %v: %s", time.Since(began).Round(time.Second), filepath.Join(o.out, report.ServersPage))
	return errors.Join(failed...)
}
