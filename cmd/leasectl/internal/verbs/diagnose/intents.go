package diagnose

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Intents returns the command intents.
func Intents(o *cli.Options) *cobra.Command {
	return newList(o, &cobra.Command{
		Use:   "intents",
		Short: "List the open intents: who is changing each key now",
		Long: `List the open intents of the whole cluster: who is changing each key now.

LEFT    the time until the intent expires; a fenced one then leaves its key in doubt
WRITER  the user and the address of the client's connection; unknown after a move of the shard

An intent on a tag shows only at the keys whose fills it has rejected. "leasectl watch --past TAG" shows its writer.`,
	}, api.PathIntents, addIntents, intentsText)
}

func intentsText(w io.Writer, i *api.Intents) error {
	t := render.NewTable("TOKEN#", "SHARD#", "KIND", "LEFT#", "WRITER", "KEY")
	for _, x := range i.Intents {
		t.Add(uint64(x.Token), x.Shard, x.Kind, render.Millis(x.LeftMS), render.Clients(x.Writer), x.Name)
	}
	if err := t.Write(w, "no intent is open"); err != nil {
		return err
	}
	return noteTruncated(w, i.Truncated, i.Cut, len(i.Intents), i.Total)
}
