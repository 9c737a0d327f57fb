package diagnose

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// Top returns the command top.
func Top(o *cli.Options) *cobra.Command {
	var every time.Duration
	var count uint
	c := &cobra.Command{
		Use:   "top",
		Short: "Show the cluster live: problems, traffic, nodes, hot keys and loads",
		Long: `Show the cluster live: problems, traffic, nodes, hot keys and loads. Rates are those of the last ten seconds.

On a terminal, the view is refreshed until ctrl-C. In a pipe, the command prints one view, or --count views. With -o json each view is
one line.

P99    the 99th percentile of the time that commands take on the node, including the wait for other nodes
RTT    the round-trip time from other nodes to this one; it distinguishes a slow node from the nodes that wait for it
LOADS  leases for keys with the prefix in the last minute, the share that was stored, and the mean time of a load`,
		Example: `  leasectl top
  leasectl top --count 0 --every 10s -o json >> cluster.jsonl`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if every < 100*time.Millisecond {
				return fmt.Errorf("%w: --every must be at least 100ms", cli.ErrUsage)
			}
			t := topView{o: o, out: c.OutOrStdout(), errs: c.ErrOrStderr()}
			t.flags = cli.GivenFlags(c, new(cli.DatabaseFlags))
			t.live = render.NewScreen(t.out).IsTerminal() && !o.JSON() && count != 1
			if !t.live && !c.Flags().Changed("count") {
				count = 1
			}
			return t.run(c.Context(), every, count)
		},
	}
	c.Flags().DurationVar(&every, "every", 2*time.Second, "time between two views")
	c.Flags().UintVarP(&count, "count", "n", 0, "number of views, 0 for unlimited; default: unlimited on a terminal, otherwise 1")
	return c
}

// topView shows one overview after the other.
type topView struct {
	o         *cli.Options
	flags     diagnosis.Outside // for the commands in notes
	out, errs io.Writer
	live      bool          // each view replaces the one before
	last      *api.Overview // the newest one that was received
}

// run ends with an error only if the first or the last request fails, so it survives a restart of the node.
func (t *topView) run(ctx context.Context, every time.Duration, count uint) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for n := uint(1); ; n++ {
		v, failed := overview(ctx, t.o)
		switch {
		case ctx.Err() != nil:
			return nil
		case failed == nil:
			t.last = v
		case n == 1, n == count:
			return failed
		}
		if err := t.show(failed, n == 1); err != nil || n == count {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (t *topView) show(failed error, first bool) error {
	s := render.NewScreen(t.out) // the terminal may have another size by now
	switch {
	case t.live && s.IsTerminal():
		if failed != nil {
			s.Paragraph(render.Red, "OLD DATA  ", failed.Error())
		}
		addOverview(s, t.last, &t.flags)
		return s.Redraw()
	case failed != nil:
		_, err := fmt.Fprintf(t.errs, "leasectl: %s; retrying\n", render.OneLine(failed))
		return err
	case t.o.JSON():
		return json.NewEncoder(t.out).Encode(t.last)
	case !first:
		s.Line(render.Plain, "")
	}
	addOverview(s, t.last, &t.flags)
	return s.Print()
}
