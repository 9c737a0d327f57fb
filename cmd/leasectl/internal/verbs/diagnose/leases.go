package diagnose

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Leases returns the command leases.
func Leases(o *cli.Options) *cobra.Command {
	return newList(o, &cobra.Command{
		Use:   "leases",
		Short: "List the live leases: who is loading each value now, and how many readers wait for it",
		Long: `List the live leases of the whole cluster: who is loading each value now, and how many readers wait for it.
The keys for which the most readers wait come first, so --limit cuts the others.

LEFT    the time until another reader may load; the Go client extends it while its loader runs
PARKED  the readers that wait for the value
HOLDER  the user and the address of the client's connection, and the node that has forwarded its request`,
	}, api.PathLeases, addLeases, leasesText)
}

func leasesText(w io.Writer, l *api.Leases) error {
	t := render.NewTable("TOKEN#", "SHARD#", "LEFT#", "PARKED#", "FOR", "HOLDER", "KEY")
	for _, x := range l.Leases {
		t.Add(uint64(x.Token), x.Shard, render.Millis(x.LeftMS), x.Parked, render.Purpose(x), render.Clients(x.Holder), x.Name)
	}
	if err := t.Write(w, "no lease is live"); err != nil {
		return err
	}
	return noteTruncated(w, l.Truncated, l.Cut, len(l.Leases), l.Total)
}
