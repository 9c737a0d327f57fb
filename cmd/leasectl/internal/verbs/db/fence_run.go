package db

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/neterror"
)

const fenceExplanation = `

For each shard that is in doubt, or has keys in doubt, it raises the shard's row in the table leasecache_fence, in a transaction of its
own. After that commit, every older writer either has committed or never will. Then it reports the fence to the owner of the shard. After
a failure the shard stays in doubt. The command covers all nodes of the cluster. It is safe to repeat it, and to run several at once.`

func newFenceRun(o *cli.Options) *cobra.Command {
	var db cli.DatabaseFlags
	var keys cli.KeyFlags
	var all bool
	c := &cobra.Command{
		Use:   "run KEY... | --all",
		Short: "Fence what is in doubt now",
		Long:  `Fence what is in doubt now: the shards of the given keys, or all shards with --all.` + fenceExplanation,
		Args:  cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return fmt.Errorf("%w: give either keys or --all", cli.ErrUsage)
			}
			keys.Warn(c, args...)
			wanted := make([][]byte, len(args))
			for i, arg := range args {
				n, err := keys.Name(arg)
				if err != nil {
					return err
				}
				if wanted[i], err = n.Bytes(); err != nil {
					return err
				}
			}
			src, err := db.Open()
			if err != nil {
				return err
			}
			defer src.Close()
			done, unreachable, err := fenceRound(c.Context(), o, src, wanted)
			err = errors.Join(unreachable, err)
			reportFenced(done, func(d fenced) {
				fmt.Fprintf(c.OutOrStdout(), "shard %d is fenced at %d\n", d.shard, uint64(d.token))
			}, func(n int) {
				fmt.Fprintf(c.OutOrStdout(), "%d shards are fenced\n", n)
			})
			if err != nil || len(done) > 0 {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), "nothing is in doubt")
			if err := src.DB.PingContext(c.Context()); err != nil { // report a wrong DSN before a fence is needed
				return fmt.Errorf("the database cannot be reached: check %s and that the database is running (%w)", src.Flag, err)
			}
			return nil
		},
	}
	keys.Register(c)
	db.Register(c)
	c.Flags().BoolVar(&all, "all", false, "fence everything that is in doubt")
	return c
}

// maxListedShards is the largest number of shards that get a line each. After a crash, or `leasectl flush --doubt`, all shards may be in doubt.
const maxListedShards = 16

func reportFenced(done []fenced, one func(fenced), many func(int)) {
	if len(done) > maxListedShards {
		many(len(done))
		return
	}
	for _, d := range done {
		one(d)
	}
}

// maxBackoff is the longest pause after failed rounds.
const maxBackoff = 30 * time.Second

func newFenceWatch(o *cli.Options) *cobra.Command {
	var db cli.DatabaseFlags
	var every time.Duration
	var ignoreFailovers bool
	c := &cobra.Command{
		Use:   "watch",
		Short: "Keep running, and fence whatever comes into doubt",
		Long: `Keep running until SIGTERM or ctrl-C, and fence whatever comes into doubt. The database, the nodes and this program may restart at
any time. After a failure the command retries, with pauses of up to 30 s. It logs each fenced shard, or only their number if there are
many. A failure that repeats is logged once, and so is the recovery.

It also tells the nodes when the database has failed over, so that programs without a fence do not read rows that were lost.` + fenceExplanation,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if every < 10*time.Millisecond || every > time.Hour {
				return fmt.Errorf("%w: --every must be from 10ms to 1h", cli.ErrUsage)
			}
			src, err := db.Open()
			if err != nil {
				return err
			}
			defer src.Close()
			log := slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))
			var signs sync.WaitGroup
			if !ignoreFailovers {
				signs.Go(func() { watchSign(c.Context(), o, src, every, log) })
			}
			watchFence(c.Context(), o, src, every, log)
			signs.Wait()
			return nil
		},
	}
	db.Register(c)
	c.Flags().DurationVar(&every, "every", time.Second, "interval between two checks")
	c.Flags().BoolVar(&ignoreFailovers, "ignore-failovers", false, "keep the cached values after a failover; only for a database that cannot lose commits")
	return c
}

// liveNode returns the options for --server or, while that is down, for another member that it has named. Its crash is just
// what puts shards in doubt.
func liveNode(ctx context.Context, o *cli.Options, known *[]cli.AdminPort) *cli.Options {
	if ports, err := o.AdminPorts(ctx); err == nil {
		*known = ports
		return o
	}
	for _, port := range *known {
		other, err := o.At(port)
		if err == nil && other.Server != o.Server && other.CheckAlive(ctx) == nil {
			return other
		}
	}
	return o
}

// watchFence runs until ctx ends. It logs only the first of several equal failures.
func watchFence(ctx context.Context, o *cli.Options, src *database.Source, every time.Duration, log *slog.Logger) {
	log.Info("watching for doubt", "server", o.Server, "every", every)
	logged := ""
	failed := 0
	var known []cli.AdminPort
	for {
		done, unreachable, err := fenceRound(ctx, liveNode(ctx, o, &known), src, nil)
		reportFenced(done, func(d fenced) {
			log.Info("fenced", "shard", d.shard, "token", uint64(d.token))
		}, func(n int) {
			log.Info("fenced", "shards", n)
		})
		pause := every
		switch {
		case ctx.Err() != nil:
			log.Info("stopped")
			return
		case unreachable != nil || err != nil:
			if text := render.OneLine(errors.New(neterror.Text(errors.Join(unreachable, err)))); text != logged {
				log.Warn("cannot fence; shards stay in doubt; retrying", "error", text)
				logged = text
			}
			if err == nil {
				break // an unreachable node must not delay the others
			}
			failed++
			pause = max(every, min(maxBackoff, every<<min(failed, 10)))
			pause += rand.N(pause/4 + 1) // spread the retries of several watchers
		case logged != "":
			log.Info("fencing works again", "after", failed)
			logged, failed = "", 0
		}
		_ = nap.Sleep(ctx, pause) // the next round notices the end
	}
}
