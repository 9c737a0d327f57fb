// Command planter plants known bugs into the program, one at a time, and checks that a test catches each. A mutant
// that survives is a rule that no test checks.
//
// Packages describe their mutants in the language of package mutant. The test binary of a package contains all of
// them, and an environment variable switches them on. A run ends with its first failure.
//
// `make mutants` builds the command, and runs it at the top of the repository.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// suite is a package with mutants, and the tests that have to catch them.
type suite struct {
	dir   string
	by    string // the directory of the tests, if it is not dir
	tests string
	args  []string // of each run
	sound []string // of a run without a mutant, which has to pass

	postgres  bool // its tests need that
	simulated bool // its tests use no real clock, so they can run at any priority
}

// The longest runs come first, so that no core is idle at the end.
var suites = []suite{
	{
		dir: "shard/consensus", tests: "^TestSimulation$",
		args: []string{"-runs=4000", "-one"}, sound: []string{"-runs=3"}, simulated: true,
	},
	{
		dir: "shard/control", tests: "^(TestSchedule_|TestSimulation$)",
		args: []string{"-mutant"}, sound: []string{"-runs=100"}, simulated: true,
	},
	{
		// With -promises, the simulation checks only what clients see, not the table's bookkeeping. That
		// must be enough to catch mutants.
		dir: "lease", tests: "^(TestSchedule_|TestHole_|TestRule_|TestSimulation$|Test.*Memory)",
		args: []string{"-promises"}, simulated: true,
	},
	{dir: "shard/consensus/internal/raftio", tests: "^TestFollowerCatchesUp"},
	{dir: "server/owner", tests: "^Test(Schedule_(H14[^e]|H15|H16|R8)|Hole_C)"},
	{dir: "server/proof", tests: "^TestSchedule_", simulated: true},
	{dir: "server/durable", tests: "^TestSchedule_", simulated: true},
	{dir: "server/internal/holders", tests: "^TestSchedule_", simulated: true},
	{dir: "server/internal/command", by: "server", tests: "^TestSchedule_(K5|K13|Q18|V1)_"},
	{dir: "server/internal/forward", by: "server", tests: "^TestSchedule_K13_"},
	{dir: "client", by: "client/cache", tests: "^TestSchedule_"},
	{dir: "client/internal/deps", by: "client/cache", tests: "^TestSchedule_"},
	{dir: "client/internal/local", by: "client/cache", tests: "^TestSchedule_"},
	{dir: "client/internal/claims", tests: "^TestSchedule_", simulated: true},
	{dir: "client/internal/throttle", tests: "^Test", simulated: true},
	{dir: "client/internal/routing", by: "client/cache", tests: "^TestSchedule_"},
	{dir: "client/cache", tests: "^TestSchedule_"},
	{dir: "client/pagecache", tests: "^TestSchedule_"},
	{dir: "client/store", tests: "^TestSchedule_S5", simulated: true},
	{dir: "client/sqlfence/internal/replicas", tests: "^TestSchedule_A(4_ALagging|18|20)", postgres: true},
	{dir: "client/sqlfence/internal/pgsql", by: "client/sqlfence", tests: "^TestSchedule_(U18|A21|H10|H18c)", postgres: true},
	{dir: "client/internal/fencing", tests: "^TestSchedule_"},
	{dir: "internal/filelock", tests: "^TestSchedule_", simulated: true},
	{dir: "client/sqlfence/pgxfence", by: "internal/test/torture", tests: "^TestShortRun$", postgres: true},
	{dir: "client/sqlcache/internal/track", by: "client/sqlcache", tests: "^TestSchedule_", postgres: true},
	{dir: "client/sqlcache/internal/connector", by: "client/sqlcache", tests: "^TestSchedule_", postgres: true},
	{dir: "client/sqlcache/pgxcache", by: "client/sqlcache", tests: "^TestSchedule_", postgres: true},
	{dir: "client/sqlcache/internal/barrier", tests: "^TestSchedule_", simulated: true},
	{dir: "internal/sqldeps", by: "client/sqlcache", tests: "^TestSchedule_", postgres: true},
	{dir: "cmd/leasectl/internal/follow", tests: "^TestSchedule_"},
	{dir: "cmd/leasectl/internal/follow/mysql", tests: "^TestSchedule_"},
	{dir: "cmd/leasectl/internal/follow/postgres", tests: "^TestSchedule_"},
}

var clocks = flag.String("clocks", "", "only mutants whose tests use \"real\" or \"simulated\" clocks")

func main() {
	only := flag.String("run", "", "only mutants whose package and name match this regular expression")
	tests := flag.String("tests", "", "run only the tests that match, to see what they catch alone, such as ^TestSimulation$")
	flag.Parse()
	for i := range suites {
		suites[i].tests, suites[i].by = cmp.Or(*tests, suites[i].tests), cmp.Or(suites[i].by, suites[i].dir)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *only); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context, only string) error {
	if !slices.Contains([]string{"", "real", "simulated"}, *clocks) {
		return errors.New("-clocks must be real or simulated")
	}
	chosen, err := regexp.Compile(only)
	if err != nil {
		return err
	}
	pkgs, bugs, err := plantAll(".")
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "leasecache-mutants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	changes, err := overlay(dir, pkgs, len(bugs))
	if err != nil {
		return err
	}
	var jobs []job
	mutants := 0
	sound := make(map[string]bool) // by command line: tests that fail without a mutant catch none
	for i, s := range suites {
		if *clocks != "" && s.simulated != (*clocks == "simulated") {
			continue
		}
		if s.postgres && os.Getenv("LEASECACHE_NO_POSTGRES") == "1" {
			fmt.Printf("PostgreSQL is not installed: skipping the mutants of %s\n", s.dir)
			continue
		}
		for _, b := range bugs {
			if b.pkg != pkgs[i] || !chosen.MatchString(s.dir+" "+b.name) {
				continue
			}
			if args := fmt.Sprint(s.by, s.tests, s.args, s.sound, b.args); !sound[args] {
				sound[args] = true
				jobs = append(jobs, job{dir: dir, suite: s, args: b.args})
			}
			on := strconv.Itoa(b.id)
			for _, other := range bugs {
				if slices.Contains(b.with, other.name) {
					on += "," + strconv.Itoa(other.id)
				}
			}
			jobs = append(jobs, job{dir: dir, suite: s, args: b.args, name: b.name, ids: on})
			mutants++
		}
	}
	if err := compile(ctx, dir, changes, jobs); err != nil {
		return err
	}
	began := time.Now()
	var mu sync.Mutex
	var failed int
	var workers sync.WaitGroup
	next := make(chan job)
	for range 2 * runtime.NumCPU() { // many tests wait
		workers.Go(func() {
			for j := range next {
				result, ok := j.run(ctx)
				mu.Lock()
				fmt.Println(result)
				if !ok {
					failed++
				}
				mu.Unlock()
			}
		})
	}
	for _, j := range jobs {
		next <- j
	}
	close(next)
	workers.Wait()
	if failed > 0 {
		return fmt.Errorf("%d of %d runs had the wrong result", failed, len(jobs))
	}
	fmt.Printf("%d mutants, all caught, in %v\n", mutants, time.Since(began).Round(time.Second))
	return nil
}

// compile builds the test binaries of some jobs into a directory.
func compile(ctx context.Context, dir, overlay string, jobs []job) error {
	if len(jobs) == 0 {
		return errors.New("no mutant matches")
	}
	args := []string{"test", "-c", "-overlay", overlay, "-vet=off", "-o", dir + string(filepath.Separator)}
	for _, j := range jobs {
		args = append(args, "./"+j.suite.by)
	}
	if out, err := exec.CommandContext(ctx, "go", slices.Compact(args)...).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot compile the mutants: %w\n%s", err, out)
	}
	return nil
}

// plantAll reads the packages of the suites and plants all their mutants.
func plantAll(root string) (pkgs []*pkg, bugs []*bug, err error) {
	for _, s := range suites {
		p, err := load(filepath.Join(root, s.dir))
		if err != nil {
			return nil, nil, err
		}
		listed, err := p.bugs()
		if err != nil {
			return nil, nil, err
		}
		pkgs, bugs = append(pkgs, p), append(bugs, listed...)
	}
	names := make(map[string]bool)
	for i, b := range bugs {
		b.id = i
		if names[b.name] {
			err = errors.Join(err, fmt.Errorf("%s: another mutant has the name %q", b.at, b.name))
		}
		names[b.name] = true
		err = errors.Join(err, b.plant())
	}
	for _, b := range bugs {
		for _, w := range b.with {
			if !names[w] {
				err = errors.Join(err, fmt.Errorf("%s: no mutant has the name %q", b.at, w))
			}
		}
	}
	return pkgs, bugs, err
}

// job is one run of a test binary, with a mutant or without one.
type job struct {
	dir   string
	suite suite
	args  []string
	name  string // of the mutant; without one, the tests have to pass
	ids   string
}

// run describes the result of a run, and reports whether it is the right one.
func (j job) run(ctx context.Context) (result string, ok bool) {
	args := slices.Concat([]string{"-test.run=" + j.suite.tests, "-test.failfast", "-test.timeout=30m"}, j.suite.args, j.args)
	if j.name == "" {
		args = append(args, j.suite.sound...)
	}
	cmd := exec.CommandContext(ctx, filepath.Join(j.dir, filepath.Base(j.suite.by)+".test"), args...)
	cmd.Dir, cmd.Env = j.suite.by, append(os.Environ(), mutantEnv+"="+j.ids)
	began := time.Now()
	out, err := cmd.CombinedOutput()
	by := caughtBy(string(out))
	switch {
	case j.name == "" && err != nil:
		by = "FAILED without a mutant:\n" + string(out)
	case j.name == "":
		by, ok = "the tests pass", true
	case err == nil:
		by = "SURVIVED: no test catches it"
	case by == "":
		by = fmt.Sprintf("UNDECIDED: no test failed, but the run ended with an error: %v\n%s", err, out)
	default:
		ok = true
	}
	name := cmp.Or(j.name, strings.Join(append([]string{"no mutant"}, j.args...), " "))
	return fmt.Sprintf("%5.1fs %s: %s\n       %s", time.Since(began).Seconds(), j.suite.dir, name, by), ok
}

var (
	failedTest = regexp.MustCompile(`--- FAIL: (\S+)`)
	details    = regexp.MustCompile(`seed \d+: .{0,120}|(?m)^(?:panic|fatal error): .{0,120}`)
)

// caughtBy returns the test that failed, and the message of a simulation or a panic. A test that runs into its
// timeout has caught nothing.
func caughtBy(out string) string {
	if strings.Contains(out, "panic: test timed out") {
		return ""
	}
	by := ""
	for _, m := range failedTest.FindAllStringSubmatch(out, -1) {
		if strings.HasPrefix(m[1], by) {
			by = m[1] // the subtest
		}
	}
	return strings.TrimSpace(by + " " + details.FindString(out))
}
