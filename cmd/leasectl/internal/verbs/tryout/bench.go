package tryout

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/load"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// exitMissedGoal is the exit code of a benchmark with failed or slow requests.
const exitMissedGoal = cli.ExitCode(3)

// benchmark has the flags of leasectl bench.
type benchmark struct {
	plan        load.Plan
	work        load.Workload
	addr        string
	maxP99      time.Duration
	cold, evict bool
}

// Bench returns the command bench.
func Bench(o *cli.Options) *cobra.Command {
	b := &benchmark{}
	c := &cobra.Command{
		Use:   "bench",
		Short: "Measure the latency of the cluster at a fixed rate of requests",
		Long: `Measure the latency of the cluster at a fixed rate of requests, with the Go client.

A request either reads one key, and fills it under a lease after a miss, or invalidates one key. Each request has a scheduled time,
whether or not the earlier ones have returned, and its latency is measured from that time. So a stall shows in all requests that it delays.

It can run beside real data: its keys have a random prefix and a TTL, it removes them when it finishes, and it takes no intents. Its
requests do count in the metrics, and take CPU time from other clients.

The exit code is 3 if a request failed, or if the 99th percentile is not below --max-p99.`,
		Example: `  leasectl bench
  leasectl bench --rate 100000 --duration 30s --max-p99 100ms
  leasectl bench --cold --load-time 20ms --hot 0.5`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := b.validate(); err != nil {
				return fmt.Errorf("%w: %w", cli.ErrUsage, err)
			}
			r, err := b.run(c.Context(), o)
			if err != nil {
				return err
			}
			if o.JSON() {
				err = render.JSON(c.OutOrStdout(), r)
			} else {
				err = r.text(c.OutOrStdout())
			}
			switch {
			case c.Context().Err() != nil:
				return errors.New("interrupted")
			case err == nil && r.Missed != "":
				return exitMissedGoal
			}
			return err
		},
	}
	f := c.Flags()
	f.IntVar(&b.plan.Rate, "rate", 1000, "requests per second")
	f.DurationVar(&b.plan.Duration, "duration", 10*time.Second, "how long to measure")
	f.IntVar(&b.plan.Workers, "concurrency", 512, "maximum number of requests in flight; waiting for a free slot counts as latency")
	f.IntVar(&b.work.Keys, "keys", 2000, "number of keys")
	f.IntVar(&b.work.Size, "size", 100, "size of a value in bytes")
	f.Float64Var(&b.work.Invalidations, "invalidations", 0.01, "share of the requests that invalidate their key, from 0 to 1")
	f.Float64Var(&b.work.Hot, "hot", 0, "share of the requests for one hot key, from 0 to 1")
	f.DurationVar(&b.work.LoadTime, "load-time", 0, "how long a miss takes, as if it read a database")
	f.StringVar(&b.work.Prefix, "prefix", "leasectl-bench:", "prefix of the keys; a random part follows it")
	f.BoolVar(&b.cold, "cold", false, "do not fill the keys before the measurement")
	f.BoolVar(&b.evict, "evict", false, "run even if the keys would evict more than 1 % of the cache")
	f.DurationVar(&b.maxP99, "max-p99", 0, "goal for the 99th percentile; default: none")
	f.StringVar(&b.addr, "addr", "", cli.AddrUsage)
	return c
}

func (b *benchmark) validate() error {
	return errors.Join(
		cli.FlagInRange("--rate", b.plan.Rate, 1, 10_000_000),
		cli.FlagInRange("--duration", b.plan.Duration, time.Millisecond, 24*time.Hour),
		cli.FlagInRange("--concurrency", b.plan.Workers, 1, 100_000),
		cli.FlagInRange("--keys", b.work.Keys, 1, 100_000_000),
		cli.FlagInRange("--size", b.work.Size, 0, 64<<20),
		cli.FlagInRange("--invalidations", b.work.Invalidations, 0, 1),
		cli.FlagInRange("--hot", b.work.Hot, 0, 1),
		cli.FlagInRange("--load-time", b.work.LoadTime, 0, time.Minute),
		cli.FlagInRange("--max-p99", b.maxP99, 0, time.Hour),
		cli.FlagInRange("the length of --prefix", len(b.work.Prefix), 0, 200),
	)
}

func (b *benchmark) run(ctx context.Context, o *cli.Options) (*benchResult, error) {
	var status api.Status
	if _, err := o.Request(ctx, http.MethodGet, api.PathStatus, nil, nil, &status); err != nil {
		return nil, err
	}
	// Assume that this node gets all keys. A cache in use is often full, so 1 % of its memory is always allowed.
	if m := status.Memory; !b.evict && b.work.Bytes() > max(m.LimitBytes-m.UsedBytes, m.LimitBytes/100) {
		return nil, fmt.Errorf("the keys take %s and would evict other values: lower --keys or --size, or allow it with --evict", render.Size(b.work.Bytes()))
	}
	c, err := b.connect(o, status.Listen)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	b.plan.Timeout, b.work.TTL = o.Timeout, b.plan.Duration+5*time.Minute
	traffic := b.work.On(c)
	defer traffic.Remove(o.Timeout)
	if !b.cold {
		if err := traffic.Fill(ctx); err != nil {
			return nil, fmt.Errorf("cannot fill the keys: %w", err)
		}
	}
	before := c.Stats()
	measured := b.plan.Run(ctx, traffic.Request)
	r := b.judge(measured)
	r.Reads, r.Hits, r.Loads = traffic.Reads(), c.Stats().Hits-before.Hits, c.Stats().Loads-before.Loads
	return r, nil
}

func (b *benchmark) connect(o *cli.Options, listen string) (*client.Client, error) {
	with, err := o.ClientOptionsAt(b.addr, listen)
	if err != nil {
		return nil, err
	}
	with.RequireCache = true // otherwise a cache that is down would seem very fast
	with.DialTimeout, with.RequestTimeout, with.StallTimeout, with.RetryFor = o.Timeout, o.Timeout, o.Timeout, o.Timeout
	return client.New(with)
}
