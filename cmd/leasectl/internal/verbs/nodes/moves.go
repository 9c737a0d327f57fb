package nodes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"sync"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Move returns the command move.
func Move(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "move SHARD NODE",
		Short: "Move one shard to another node, with its values, intents, doubts and tags",
		Long: `Move one shard to another node, with its values, intents, doubts and tags. It returns when the move is complete, and shows the
progress until then. Ctrl-C does not cancel the move.

The shard does not stay there forever: the cluster may move it again to balance the nodes.`,
		Args:              cli.Exactly(2),
		ValidArgsFunction: completeNode(o, 1),
		RunE: func(c *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 32)
			if err != nil {
				return fmt.Errorf("%w: %q is not a shard number; `leasectl inspect KEY` shows the shard of a key", cli.ErrUsage, args[0])
			}
			return move(c, o, api.MoveRequest{Shard: uint32(id), Node: args[1]})
		},
	}
}

// move moves a shard, and shows the progress. The result comes from the node's reply, because balancing may move the shard back
// between two readings.
func move(c *cobra.Command, o *cli.Options, req api.MoveRequest) error {
	if err := o.CheckAlive(c.Context()); err != nil {
		return err
	}
	p := newProgress(c, o, "")
	ctx, cancel := context.WithCancelCause(c.Context())
	var following sync.WaitGroup
	following.Go(func() {
		cancel(p.follow(ctx, func(*api.Nodes) (int64, error) { return 1, nil }))
	})
	var d api.Done
	reply, err := o.RequestWithin(ctx, math.MaxInt64, http.MethodPost, api.PathMove, url.Values{"wait": {"1"}}, req, &d)
	cancel(nil)
	following.Wait()
	if err != nil {
		if cause := context.Cause(ctx); errors.Is(cause, errStalled) {
			return cause
		}
		return err
	}
	return o.ShowDone(c, reply, d, fmt.Sprintf("shard %d is on %s; the cluster may move it again to balance the nodes", req.Shard, req.Node))
}

// Moves returns the command moves.
func Moves(o *cli.Options) *cobra.Command {
	var wait bool
	c := &cobra.Command{
		Use:   "moves",
		Short: "Show the shards that move after a join, drain or restart, and the values sent with them",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var all api.Nodes
			reply, err := o.Request(c.Context(), http.MethodGet, api.PathNodes, withMoves, nil, &all)
			if err != nil {
				return err
			}
			left, err := leftToBalance(o, &all)
			if err != nil {
				return err
			}
			if !wait || left == 0 && all.Leader != "" {
				return o.Show(c.OutOrStdout(), reply, func(w io.Writer) error { return movesText(w, &all) })
			}
			if err := newProgress(c, o, "").follow(c.Context(), func(all *api.Nodes) (int64, error) { return leftToBalance(o, all) }); err != nil {
				return err
			}
			return cli.Get(c, o, api.PathNodes, withMoves, movesText)
		},
	}
	c.Flags().BoolVar(&wait, "wait", false, "show the progress until the nodes are balanced, and the shards have their backups")
	return c
}

func leftToBalance(o *cli.Options, all *api.Nodes) (left int64, err error) {
	for _, n := range all.Nodes {
		if n.Moves == nil {
			return 0, o.TooOld()
		}
		left += n.Moves.Left
	}
	return max(left, all.BackupsDue), nil
}

func movesText(w io.Writer, all *api.Nodes) error {
	t := render.NewTable("NODE", "SHARDS#", "TO LEAVE#", "LEAVING#", "ARRIVING#", "VALUES SENT#", "BYTES SENT#")
	for _, n := range all.Nodes {
		switch m := n.Moves; {
		case m == nil:
		case m.Sent == nil:
			t.Add(n.ID, n.Shards, m.Left, m.Leaving, m.Arriving, "-", "-")
		default:
			t.Add(n.ID, n.Shards, m.Left, m.Leaving, m.Arriving, m.Sent.Values, render.Size(m.Sent.Bytes))
		}
	}
	return t.Write(w, "no nodes are known yet")
}
