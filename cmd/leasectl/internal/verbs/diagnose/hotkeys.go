package diagnose

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// HotKeys returns the command hotkeys.
func HotKeys(o *cli.Options) *cobra.Command {
	c := &cobra.Command{
		Use:   "hotkeys",
		Short: "Show the cluster's most requested keys of the last 10 to 20 seconds",
		Args:  cobra.NoArgs,
	}
	limit := c.Flags().Int("limit", api.DefaultHotKeys, fmt.Sprintf("maximum number of keys to show, up to %d", api.MaxHotKeys))
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *limit < 1 || *limit > api.MaxHotKeys {
			return fmt.Errorf("%w: --limit must be from 1 to %d", cli.ErrUsage, api.MaxHotKeys)
		}
		var hot api.HotKeys
		reply, err := o.Request(c.Context(), http.MethodGet, api.PathHotKeys, url.Values{"limit": {strconv.Itoa(*limit)}}, nil, &hot)
		if err != nil {
			return err
		}
		return cmp.Or(o.Show(c.OutOrStdout(), reply, func(w io.Writer) error { return hotKeysTable(w, &hot) }), cli.MissingError(hot.Missing))
	}
	return c
}

func hotKeysTable(w io.Writer, hot *api.HotKeys) error {
	rate := func(n float64) string {
		if n > 0 && n < 10 {
			return fmt.Sprintf("%.1f", n)
		}
		return fmt.Sprintf("%.0f", n)
	}
	t := render.NewTable("REQUESTS/S#", "SHARE#", "WRITES/S#", "NODE", "SHARD#", "KEY")
	for _, k := range hot.Keys {
		t.Add(rate(k.PerSecond), fmt.Sprintf("%.1f%%", 100*k.Share), rate(k.WritesPerSecond), render.Quote(k.Node), k.Shard, k.Name)
	}
	return t.Write(w, "no key stands out among "+rate(hot.PerSecond)+" requests a second")
}
