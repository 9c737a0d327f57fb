package diagnose

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Doubts returns the command doubts.
func Doubts(o *cli.Options) *cobra.Command {
	return newList(o, &cobra.Command{
		Use:   "doubts",
		Short: "List the keys and shards that are not cached until the database is fenced",
		Long: `List the keys and shards that are not cached until the database is fenced.

A doubt arises when a writer's intent expires, or when the server restarts before the writer has finished. That writer may still commit.
Readers load from the database and cache nothing until the fence has been raised, which prevents the commit. Clients that have a fence
raise it automatically.

SHARD IN DOUBT         all keys of this shard are in doubt, or only its values with the tag of a lost writer
EPOCH                  the shard's epoch; it grows with every start of the server, and is the upper part of each token
CLEARED BY A FENCE AT  the shard is cached again after a fence at this token or above

KEY IN DOUBT           only this key is in doubt
EXPIRED INTENTS        the tokens of the writers; a fence above the largest token clears all of them
WRITERS                the user and the address of each; unknown after a move of the shard`,
	}, api.PathDoubts, addDoubts, doubtsText)
}

func doubtsText(w io.Writer, d *api.Doubts) error {
	if len(d.Shards) == 0 && len(d.Keys) == 0 {
		_, err := fmt.Fprintln(w, "nothing is in doubt")
		return err
	}
	if len(d.Shards) > 0 {
		t := render.NewTable("SHARD IN DOUBT#", "EPOCH#", "CLEARED BY A FENCE AT#")
		for _, s := range d.Shards {
			t.Add(s.Shard, s.Epoch, uint64(s.Below))
		}
		if err := t.Write(w, ""); err != nil {
			return err
		}
	}
	if len(d.Keys) == 0 {
		return nil
	}
	if len(d.Shards) > 0 {
		if _, err := fmt.Fprintln(w); err != nil {
			return err
		}
	}
	t := render.NewTable("SHARD#", "EXPIRED INTENTS", "WRITERS", "KEY IN DOUBT")
	for _, k := range d.Keys {
		t.Add(k.Shard, render.Tokens(k.Tokens), render.Clients(k.Writers...), k.Name)
	}
	if err := t.Write(w, ""); err != nil {
		return err
	}
	return noteTruncated(w, d.Truncated, d.Cut, len(d.Keys), d.Total)
}
