package nodes

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/shard/consensus"
)

// Recover returns the command recover.
func Recover(o *cli.Options) *cobra.Command {
	var dir string
	var sure bool
	c := &cobra.Command{
		Use:   "recover --data-dir DIR --i-lost-the-majority",
		Short: "Restore the cluster from one node after most voters are permanently lost",
		Long: `Restore the cluster from one node after most voters are permanently lost.

It works on the data directory of a stopped node, on that node's machine, and contacts no server. Without --i-lost-the-majority it
changes nothing and shows what it would do. If the other nodes can return, wait for them instead: then nothing is lost.

Consequences:
  - Changes that the lost nodes agreed on but this node had not received are lost: new or drained nodes, changed settings, and
    records of open intents. So every shard is in doubt: readers load from the database until it is fenced.
  - Nothing is served for about 36 seconds after the start, because a node that was cut off may still serve for that time.
  - All other nodes are removed, even those that still run. Stop them all first. To return, a node needs an empty data directory and must
    join again. To join under its old id, it needs "leasectl forget" for that id first.
  - Run it on one node only, the one with the longest log ("entries"). Two recovered nodes are two separate clusters.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if dir == "" {
				return fmt.Errorf("%w: --data-dir is required: give the directory that leasecached uses", cli.ErrUsage)
			}
			r, err := consensus.Recover(dir, sure)
			if err != nil {
				return err
			}
			if o.JSON() {
				return recoveryJSON(c.OutOrStdout(), &r, sure)
			}
			return recoveryText(c.OutOrStdout(), &r, dir, sure)
		},
	}
	c.Flags().StringVar(&dir, "data-dir", "", "data directory of the stopped node")
	c.Flags().BoolVar(&sure, "i-lost-the-majority", false, "make the changes")
	return c
}

func recoveryText(w io.Writer, r *consensus.Recovery, dir string, done bool) error {
	out := slices.DeleteFunc(slices.Clone(r.Members), func(id string) bool { return id == r.Node })
	others := "there are none"
	if len(out) > 0 {
		others = strings.Join(out, ", ") + ": stop them; empty their data directories and let them join again"
		others += fmt.Sprintf(" under other ids, or under their own after `leasectl forget %s`", out[0])
	}
	will, first := "will be", "add --i-lost-the-majority, if the others cannot return; nothing was changed"
	if done {
		will, first = "are", "start leasecached on "+dir
	}
	return render.Facts(w,
		"node", fmt.Sprintf("%s, with %d entries in its log", r.Node, r.Entries),
		"cluster", fmt.Sprintf("%s, %d shards, voters until now: %s", r.Cluster, r.Shards, strings.Join(r.Voters, ", ")),
		"other nodes", others,
		"shards", fmt.Sprintf("%s served %s after the start; all are in doubt until the database is fenced, and not cached for %s in any case",
			will, seconds(r.Wait), seconds(r.Closed)),
		"next", first,
	)
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.0fs", d.Seconds()) }

// recoveryJSON prints the same facts for programs.
func recoveryJSON(w io.Writer, r *consensus.Recovery, done bool) error {
	return render.JSON(w, struct {
		Done     bool     `json:"done"`
		Node     string   `json:"node"`
		Cluster  string   `json:"cluster"`
		Voters   []string `json:"voters"`
		Members  []string `json:"members"`
		Shards   int      `json:"shards"`
		Entries  uint64   `json:"entries"`
		WaitMS   int64    `json:"wait_ms"`
		ClosedMS int64    `json:"closed_ms"`
	}{done, r.Node, r.Cluster, r.Voters, r.Members, r.Shards, r.Entries, r.Wait.Milliseconds(), r.Closed.Milliseconds()})
}
