package main

import (
	"net/http"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

// completeNode completes the argument at an index with the names of the cluster's nodes. `leasectl completion` installs the
// completion in a shell.
func (o *options) completeNode(index int) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, _ string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
		var n api.Nodes
		if len(args) != index || o.validate() != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if _, err := o.request(c.Context(), http.MethodGet, api.PathNodes, nil, nil, &n); err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		for _, m := range n.Nodes {
			// Shells expand what they complete, so a reply must not bring anything but a name.
			if shard.CheckName(m.ID) == nil {
				names = append(names, m.ID)
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
