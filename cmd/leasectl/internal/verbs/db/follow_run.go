package db

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow/postgres"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/followcache"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/bytesize"
	"github.com/leasecache/leasecache/server/admin/api"
)

// leastKeptLog is one file of the log, in its usual size.
const leastKeptLog = 16 << 20

func newFollowRun(o *cli.Options) *cobra.Command {
	var f followed
	var dry, fence bool
	var maxKeptLog, health string
	cluster := &followcache.Cluster{Options: o}
	c := f.command(&cobra.Command{
		Use:   "run",
		Short: "Keep running, and invalidate the keys of each change",
		Long: `Keep running until SIGTERM or ctrl-C, and invalidate the keys of each changed row. On PostgreSQL, the user needs only the right
REPLICATION. docs/operate/follow.md lists the rights for MySQL and MariaDB.

Several times a second, it tells the nodes that it is up to date. If that stops for --bound, they send the readers of the
followed keys to the database. So run two followers in production, and list all nodes in --server.

The database, the nodes and this program may restart at any time. It keeps no position in the log, so it flushes the followed
keys when it starts, unless another follower is up to date. TRUNCATE and ALTER TABLE flush too.`,
	}, func(c *cobra.Command) error {
		if err := cli.FlagInRange("--bound", cluster.Bound, api.MinBoundMS*time.Millisecond, api.MaxBoundMS*time.Millisecond); err != nil {
			return fmt.Errorf("%w: %w", cli.ErrUsage, err)
		}
		if cluster.Unbounded && len(f.Tables) > 0 {
			return fmt.Errorf("%w: cached queries need the bound: start the node with --data-dir and omit --unbounded, or take tables out of the mapping", cli.ErrUsage)
		}
		follower := follow.Follower{Mapping: &f.Mapping, Database: f.db, Bound: cluster.Bound, Connect: cluster.Connect, Log: slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))}
		if c.Flags().Changed("max-kept-log") {
			db, ok := f.db.(*postgres.Database)
			if !ok {
				return fmt.Errorf("%w: --max-kept-log applies only to --postgres: other servers keep no log for a follower", cli.ErrUsage)
			}
			var err error
			if db.MaxKeptLog, err = bytesize.Parse(maxKeptLog); err != nil || db.MaxKeptLog < leastKeptLog {
				return fmt.Errorf("%w: --max-kept-log %s: give a size of at least %s, such as 4GiB", cli.ErrUsage, maxKeptLog, bytesize.Format(leastKeptLog))
			}
		}
		follower.Report = cluster.Report
		if dry {
			follower.Report = nil
			d := &dryRun{out: c.OutOrStdout(), json: o.JSON()}
			follower.Log = follower.Log.With("dry_run", true)
			follower.Trace, follower.Connect = d.print, func(context.Context, api.Mapping) (follow.Cache, error) { return d, nil }
		}
		if health != "" {
			server, err := serveReadiness(health, follower.IsUpToDate)
			if err != nil {
				return fmt.Errorf("--health: %w", err)
			}
			defer server.Close()
		}
		ctx, stop := context.WithCancel(c.Context())
		var fencing sync.WaitGroup
		defer fencing.Wait()
		defer stop()
		if fence {
			src, err := database.Open(f.flags.Options)
			if err != nil {
				return err
			}
			fencing.Go(func() {
				defer src.Close()
				watchFence(ctx, o, src, time.Second, follower.Log)
			})
		} else if f.flags.Schema != "" {
			return fmt.Errorf("%w: --schema applies only to --fence: write SCHEMA.TABLE in the mapping", cli.ErrUsage)
		}
		return follower.Run(ctx)
	})
	c.Flags().BoolVar(&dry, "dry-run", false, "print what each change would invalidate, and do not connect to the cache")
	c.Flags().StringVar(&cluster.Addr, "addr", "", cli.AddrUsage)
	c.Flags().DurationVar(&cluster.Bound, "bound", 10*time.Second, "how long a stale value may be served after a commit, even if the follower is dead")
	c.Flags().StringVar(&maxKeptLog, "max-kept-log", "", "on PostgreSQL, drop the replication slot if it retains more WAL than this, as during a long transaction; default: twice max_wal_size, and at least 1GiB")
	c.Flags().BoolVar(&cluster.Unbounded, "unbounded", false, "give up the bound, for a node without a data directory: while the follower is down, stale values are served")
	c.Flags().StringVar(&health, "health", "", "HOST:PORT on which GET /readyz succeeds while this follower is up to date")
	c.Flags().BoolVar(&fence, "fence", false, "also do the work of \"leasectl fence watch\"")
	c.Flags().StringVar(&f.flags.Schema, "schema", "", "with --fence, the schema of leasecache_fence; default: where search_path finds it")
	c.MarkFlagsMutuallyExclusive("fence", "dry-run")
	c.MarkFlagsMutuallyExclusive("bound", "unbounded")
	return c
}

func serveReadiness(addr string, ready func() bool) (io.Closer, error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if !ready() {
			http.Error(w, "the follower is not up to date: read its log", http.StatusServiceUnavailable)
		}
	})
	server := &http.Server{Handler: routes, ReadTimeout: 5 * time.Second, WriteTimeout: 5 * time.Second}
	go func() { _ = server.Serve(listener) }() // until Close
	return server, nil
}

// dryRun stands in for the cache.
type dryRun struct {
	mu   sync.Mutex
	out  io.Writer
	json bool
}

func (d *dryRun) print(change, table string, names, tags []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.json {
		_ = json.NewEncoder(d.out).Encode(map[string]any{"change": change, "table": table, "keys": names, "tags": tags}) // as Fprintln below
		return
	}
	if table != "" {
		change += " " + render.Quote(table)
	}
	change += ":"
	for _, name := range names {
		change += " " + render.Quote(name)
	}
	for _, tag := range tags {
		change += " tag " + render.Quote(tag)
	}
	fmt.Fprintln(d.out, change)
}

func (d *dryRun) FlushPrefix(_ context.Context, prefix string) error {
	d.print("flush", "", []string{prefix}, nil)
	return nil
}

func (*dryRun) Invalidate(context.Context, ...string) error          { return nil }
func (*dryRun) Prove(context.Context, api.Proof) (api.Proofs, error) { return api.Proofs{}, nil }
func (*dryRun) InvalidateTag(context.Context, string) error          { return nil }
func (*dryRun) Read(context.Context, string) ([]byte, error)         { return nil, nil }
func (*dryRun) Close() error                                         { return nil }

func (*dryRun) Fill(context.Context, string, time.Duration, func() ([]byte, error)) error { return nil }

func (*dryRun) Replace(context.Context, string, time.Duration, []byte, []byte) error { return nil }

func (*dryRun) Deliver(context.Context, string, uint64, time.Duration, []byte) error { return nil }
