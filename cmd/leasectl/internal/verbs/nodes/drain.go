package nodes

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Drain returns the command drain.
func Drain(o *cli.Options) *cobra.Command {
	var undo, wait bool
	c := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all shards of a node to the other nodes, and warn if it is not safe to stop",
		Long: `Move all shards of a node to the other nodes, with their values. The node gets no shards until --undo.

On a terminal, or with --wait, the command shows the progress and returns when the node owns no shard, and other nodes have
its backups. Ctrl-C does not cancel the drain.

The command warns if a stop is not safe, and still exits with 0:
  - A drain does not move the node's vote. If the majority needs that vote, stopping the node stops the whole cluster. The JSON
    then has "vote_needed". "leasectl nodes" shows the same without a drain.
  - The majority may need one of several drained nodes, so that they must not be stopped together.
  - The nodes that stay may lack room for the durable values.

A clean stop drains the node automatically and sends as many values as time allows. The node then gets shards again after its next start.`,
		Args:              cli.Exactly(1),
		ValidArgsFunction: completeNode(o, 0),
		RunE: func(c *cobra.Command, args []string) error {
			req := api.DrainRequest{Node: args[0], Undo: undo}
			if !c.Flags().Changed("wait") {
				wait = !undo && !o.JSON() && render.IsTerminal(c.OutOrStdout())
			}
			switch {
			case undo && wait:
				return fmt.Errorf("%w: --wait cannot be combined with --undo; `leasectl moves --wait` follows the shards that return", cli.ErrUsage)
			case undo:
				return order(c, o, api.PathDrain, req, req.Node+" gets shards again")
			}
			return drain(c, o, req.Node, wait)
		},
	}
	c.Flags().BoolVar(&undo, "undo", false, "let the node own shards again")
	c.Flags().BoolVar(&wait, "wait", false, "show the progress until the node owns no shard; the default on a terminal")
	return c
}

// drainResult is the JSON of a drain.
type drainResult struct {
	api.Done
	VoteNeeded bool   `json:"vote_needed,omitempty"`
	RoomNeeded bool   `json:"room_needed,omitempty"`
	Warning    string `json:"warning,omitempty"` // all warnings, each on a line
}

// drain begins a drain, and maybe waits for its end. It looks at the other nodes last, because one may fail meanwhile.
func drain(c *cobra.Command, o *cli.Options, node string, wait bool) error {
	var p *progress
	if wait {
		p = newProgress(c, o, node)
	}
	var result drainResult
	if _, err := o.Command(c.Context(), api.PathDrain, api.DrainRequest{Node: node}, &result.Done); err != nil {
		return err
	}
	if !result.OK {
		return o.Unconfirmed("command")
	}
	text := node + " is being drained; `leasectl moves --wait` shows the progress"
	if wait {
		if err := p.follow(c.Context(), leftToDrain(node)); err != nil {
			return errors.Join(err, lackOfRoom(c.Context(), o, node))
		}
		text = node + " is drained: " + p.total()
	}
	result.check(c.Context(), o, node)
	if o.JSON() {
		return render.JSON(c.OutOrStdout(), result)
	}
	if result.Warning != "" {
		text += strings.ReplaceAll("\n"+result.Warning, "\n", "\nwarning: ")
	}
	_, err := fmt.Fprintln(c.OutOrStdout(), text)
	return err
}

func leftToDrain(node string) func(*api.Nodes) (int64, error) {
	begun := false // the node that replies may not have applied the command yet
	return func(all *api.Nodes) (int64, error) {
		i := slices.IndexFunc(all.Nodes, func(n api.Node) bool { return n.ID == node })
		if i < 0 {
			return 0, fmt.Errorf("%s was removed from the cluster", node)
		}
		n := &all.Nodes[i]
		if begun && !n.Draining {
			return 0, fmt.Errorf("the drain of %s was undone", node)
		}
		begun = n.Draining
		if n.Moves == nil {
			return n.Shards, nil
		}
		return max(n.Shards+n.Moves.Arriving, all.BackupsDue), nil
	}
}
