package diagnose

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/server/admin/api"
)

// newList makes c a command that shows a list of the whole cluster, or its keys with a prefix.
// add appends one node's part to the list.
func newList[T any](o *cli.Options, c *cobra.Command, path string, add func(all, part *T), text func(io.Writer, *T) error) *cobra.Command {
	var limit int
	c.Flags().IntVar(&limit, "limit", api.DefaultLimit, fmt.Sprintf("maximum number of entries to show, up to %d", api.MaxLimit))
	var format cli.KeyFlags
	format.Register(c)
	c.Use += " [PREFIX]"
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		if limit < 1 || limit > api.MaxLimit {
			return fmt.Errorf("%w: --limit must be from 1 to %d", cli.ErrUsage, api.MaxLimit)
		}
		q, err := format.PrefixQuery(c, args)
		if err != nil {
			return err
		}
		q.Set("limit", strconv.Itoa(limit))
		return list(c, o, path, q, add, text)
	}
	return c
}

// list asks all nodes for their parts of a list, and shows the parts that it got.
func list[T any](c *cobra.Command, o *cli.Options, path string, q url.Values, add func(all, part *T), text func(io.Writer, *T) error) error {
	if err := o.CheckAlive(c.Context()); err != nil { // one timeout, not one for each request that follows
		return err
	}
	servers, unreachable, err := o.AdminPorts(c.Context())
	if err != nil {
		servers = []string{o.Server} // the request for the list will fail with the reason
	}
	failed := cli.UnreachableError(unreachable)
	var all T
	var reply []byte // of the only node, or the JSON of all parts
	for _, server := range servers {
		node, part := *o, *new(T)
		node.Server = server
		one, err := node.Request(c.Context(), http.MethodGet, path, q, nil, &part)
		if err == nil && q.Has("prefix") && !isFiltered(one) {
			c.PrintErrf("%s runs an older release, which lists all its keys, whatever the prefix\n", server)
		}
		switch {
		case err != nil:
			failed = errors.Join(failed, err)
		case reply == nil:
			all, reply = part, one
		default:
			add(&all, &part)
			if reply, err = json.Marshal(all); err != nil {
				return err
			}
		}
	}
	if reply == nil {
		return failed
	}
	return cmp.Or(o.Show(c.OutOrStdout(), reply, func(w io.Writer) error { return text(w, &all) }), failed)
}

func isFiltered(reply []byte) bool {
	var list api.Filter
	return json.Unmarshal(reply, &list) == nil && list.ByPrefix
}

func addIntents(all, part *api.Intents) {
	all.Intents = append(all.Intents, part.Intents...)
	all.Total, all.Truncated = all.Total+part.Total, all.Truncated || part.Truncated
}

func addLeases(all, part *api.Leases) {
	all.Leases = append(all.Leases, part.Leases...)
	all.Total, all.Truncated = all.Total+part.Total, all.Truncated || part.Truncated
}

func addDoubts(all, part *api.Doubts) {
	all.Shards = append(all.Shards, part.Shards...)
	slices.SortFunc(all.Shards, func(a, b api.ShardInDoubt) int { return cmp.Compare(a.Shard, b.Shard) })
	all.Keys = append(all.Keys, part.Keys...)
	all.Total, all.Truncated = all.Total+part.Total, all.Truncated || part.Truncated
}

// noteTruncated says how many entries are missing from a list.
func noteTruncated(w io.Writer, truncated bool, shown int, total int64) error {
	if !truncated {
		return nil
	}
	_, err := fmt.Fprintf(w, "showing %d of %d; use --limit to see more\n", shown, total)
	return err
}
