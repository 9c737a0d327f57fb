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
	return newList(o, &cobra.Command{Use: "intents", Short: "List the open intents: writers that are changing keys now"}, api.PathIntents, addIntents, intentsText)
}

func intentsText(w io.Writer, i *api.Intents) error {
	t := render.NewTable("TOKEN#", "SHARD#", "KIND", "LEFT#", "KEY")
	for _, x := range i.Intents {
		t.Add(uint64(x.Token), x.Shard, x.Kind, render.Millis(x.LeftMS), x.Name)
	}
	if err := t.Write(w, "no intent is open"); err != nil {
		return err
	}
	return noteTruncated(w, i.Truncated, len(i.Intents), i.Total)
}
