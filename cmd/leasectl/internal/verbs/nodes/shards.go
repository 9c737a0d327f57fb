package nodes

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Shards returns the command shards.
func Shards(o *cli.Options) *cobra.Command {
	var all, cluster bool
	c := &cobra.Command{
		Use:   "shards",
		Short: "List the shards of a node that are closed, in doubt, or have leases or intents; --all shows the others too",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if cluster {
				return cli.Get(c, o, api.PathOwners, nil, ownersText)
			}
			return cli.Get(c, o, api.PathShards, nil, func(w io.Writer, s *api.Shards) error { return shardsText(w, s, all) })
		},
	}
	c.Flags().BoolVar(&all, "all", false, "show every shard of the node")
	c.Flags().BoolVar(&cluster, "cluster", false, "show which node owns which shard of the cluster, and the moves in progress")
	return c
}

func shardsText(w io.Writer, s *api.Shards, all bool) error {
	t := render.NewTable("SHARD#", "OWNER", "EPOCH#", "STATE", "LEASES#", "INTENTS#", "DOUBTS#", "NOTED", "DOUBT BELOW#", "TAG FLOOR#", "SIGN#")
	for _, sh := range s.Shards {
		busy := sh.State != api.ShardOpen || sh.Leases > 0 || sh.Intents > 0 || sh.Doubts > 0
		if !all && !busy {
			continue
		}
		state := sh.State
		if sh.ClosedForMS > 0 {
			state += " " + render.Millis(sh.ClosedForMS)
		}
		t.Add(sh.Shard, sh.Owner, sh.Epoch, state, sh.Leases, sh.Intents, sh.Doubts, noted(sh),
			render.Token(sh.DoubtBelow), render.Token(sh.TagFloor), render.Token(api.Token(sh.Sign)))
	}
	if err := t.Write(w, fmt.Sprintf("all %d shards are open and idle; --all lists them", len(s.Shards))); err != nil {
		return err
	}
	if quiet := len(s.Shards) - t.Len(); quiet > 0 && t.Len() > 0 {
		_, err := fmt.Fprintf(w, "open and idle: %d more; --all lists them\n", quiet)
		return err
	}
	return nil
}

// noted lists the kinds of intent that the shard may have had in its epoch.
func noted(sh api.Shard) string {
	var kinds []string
	if sh.NotedFenced {
		kinds = append(kinds, api.KindFenced)
	}
	if sh.NotedBoundedMS > 0 {
		kinds = append(kinds, api.KindBounded+" "+render.Millis(sh.NotedBoundedMS))
	}
	return cmp.Or(strings.Join(kinds, ", "), "-")
}
