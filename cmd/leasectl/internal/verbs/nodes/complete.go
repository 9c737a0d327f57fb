package nodes

import (
	"net/http"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

// completeNode completes the argument at an index with the names of the cluster's nodes. `leasectl completion` installs the
// completion in a shell.
func completeNode(o *cli.Options, index int) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, _ string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
		var n api.Nodes
		if len(args) != index || o.Validate() != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if _, err := o.Request(c.Context(), http.MethodGet, api.PathNodes, nil, nil, &n); err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		for _, m := range n.Nodes {
			// Shells expand what they complete, so only valid names from the reply are offered.
			if shard.CheckName(m.ID) == nil {
				names = append(names, m.ID)
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
