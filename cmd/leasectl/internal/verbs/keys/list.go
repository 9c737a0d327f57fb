package keys

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Keys returns the command keys.
func Keys(o *cli.Options) *cobra.Command {
	c := &cobra.Command{
		Use:   "keys [PREFIX]",
		Short: "List the cluster's keys that have a value, in memory or on disk, with their ages",
		Long: `List the cluster's keys that have a value, in memory or on disk, with their ages.

The keys are not sorted, and listing them does not count as a read. A list that ends early prints a --cursor, with which
you can continue it on any node.
While durable values wait for nodes that are down, the list lacks their keys. The command then says so, and exits with 1.
A key that ends in %r and eight hexadecimal digits is a side key. A second release of a program keeps its value there while
another release has the key itself, and whatever invalidates that key ends both values.
With -o json, each page is one line.` + spellingHelp,
	}
	var format cli.KeyFlags
	format.Register(c)
	limit := c.Flags().Int("limit", api.DefaultLimit, "stop after this many keys; 0 lists all")
	cursor := c.Flags().String("cursor", "", "continue an earlier list")
	c.RunE = func(c *cobra.Command, args []string) error {
		q, err := format.PrefixQuery(c, args)
		if err != nil {
			return err
		}
		if *limit < 0 {
			return fmt.Errorf("%w: --limit must be 0 or more", cli.ErrUsage)
		}
		q.Set("cursor", *cursor)
		return listKeys(c, o, q, *limit)
	}
	return c
}

// listKeys prints each page when it arrives, so its memory does not grow with the list.
func listKeys(c *cobra.Command, o *cli.Options, q url.Values, limit int) error {
	t := render.NewStreamTable("AGE#", "TTL#", "SIZE#", "TIER", "NODE", "KEY")
	q.Set("limit", strconv.Itoa(api.MaxLimit))
	var awaited []string
	for shown, pages := 0, 0; ; pages++ {
		if limit > 0 {
			q.Set("limit", strconv.Itoa(min(limit-shown, api.MaxLimit)))
		}
		var page api.Keys
		if _, err := o.Request(c.Context(), http.MethodGet, api.PathKeys, q, nil, &page); err != nil {
			if pages > 0 {
				err = fmt.Errorf("%w; continue with --cursor %s", err, q.Get("cursor"))
			}
			return err
		}
		if err := showKeys(c.OutOrStdout(), o, t, &page); err != nil {
			return err
		}
		q.Set("cursor", page.Cursor)
		shown += len(page.Keys)
		if len(page.WaitsFor) > 0 {
			awaited = page.WaitsFor
		}
		switch {
		case page.Cursor == "" && shown == 0 && awaited == nil:
			c.PrintErrln("no matching key has a value")
			return nil
		case page.Cursor == "":
			return incompleteError(awaited)
		case limit > 0 && shown >= limit:
			c.PrintErrf("stopped after %d keys, at %.1f%% of the cache; continue with --cursor %s, or list all with --limit 0\n", shown, 100*page.Progress, render.Quote(page.Cursor))
			return incompleteError(awaited)
		}
	}
}

// incompleteError returns the error for a list that lacks the durable keys of some nodes, or nil if there are none.
func incompleteError(awaited []string) error {
	if len(awaited) == 0 {
		return nil
	}
	return fmt.Errorf("the list is incomplete: it lacks the durable keys that wait for nodes that are down or have a damaged journal (%s)",
		strings.Join(awaited, ", "))
}

func showKeys(w io.Writer, o *cli.Options, t *render.StreamTable, page *api.Keys) error {
	if o.JSON() {
		return json.NewEncoder(w).Encode(page)
	}
	for _, k := range page.Keys {
		ttl := "none"
		if k.TTLMS >= 0 {
			ttl = render.Millis(k.TTLMS)
		}
		if k.Durable {
			k.Tier = "durable"
		}
		if key, err := k.Bytes(); err == nil {
			if _, isSide := reserved.MainKey(key); isSide {
				k.Tier += ",side-key"
			}
		}
		t.Add(render.Millis(k.AgeMS), ttl, render.Size(int64(k.Size)), k.Tier, render.Quote(k.Node), k.Name)
	}
	return t.Flush(w)
}

// spellingHelp ends the help of the commands that print or take keys.
const spellingHelp = `

Give a key as "leasectl keys" lists it, in single quotes for your shell. There are two exceptions:
  - A key with white space, an unprintable character or invalid UTF-8 is listed in double quotes, with escapes. Give it with
    --base64, as the field key64 of "leasectl keys -o json" has it.
  - A key that begins with "-" must come after all flags and "--".`
