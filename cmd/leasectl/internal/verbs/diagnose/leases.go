package diagnose

import (
	"cmp"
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
		Short: "List the live leases: readers that are loading a value now, and how many others wait for it",
	}, api.PathLeases, addLeases, leasesText)
}

func leasesText(w io.Writer, l *api.Leases) error {
	t := render.NewTable("TOKEN#", "SHARD#", "LEFT#", "PARKED#", "FOR", "HOLDER", "KEY")
	for _, x := range l.Leases {
		t.Add(uint64(x.Token), x.Shard, render.Millis(x.LeftMS), x.Parked, render.Purpose(x), cmp.Or(x.Holder, "-"), x.Name)
	}
	if err := t.Write(w, "no lease is live"); err != nil {
		return err
	}
	return noteTruncated(w, l.Truncated, len(l.Leases), l.Total)
}
