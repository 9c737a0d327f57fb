package main

import (
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/internal/access"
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

// completeUser completes the first argument with the names of the cluster's users.
func (o *options) completeUser(c *cobra.Command, args []string, _ string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
	var u api.Users
	if len(args) != 0 || o.validate() != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	if _, err := o.Request(c.Context(), http.MethodGet, api.PathUsers, nil, nil, &u); err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	for _, user := range u.Users {
		// The commands cannot change a user of an authentication file.
		if user.FileOf == "" && access.CheckName(user.Name) == nil {
			names = append(names, user.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// completeDirectory completes the first argument with directories.
func completeDirectory(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) != 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return nil, cobra.ShellCompDirectiveFilterDirs
}

// completeCertificate completes the directory of an authority, and then the names of its certificates.
func completeCertificate(c *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) == 0 {
		return completeDirectory(c, args, prefix)
	}
	names, _ := certificateNames(args[0]) // a directory that cannot be read has nothing to offer
	return slices.DeleteFunc(names, func(name string) bool {
		return access.CheckName(name) != nil || slices.Contains(args[1:], name)
	}), cobra.ShellCompDirectiveNoFileComp
}

// completeGlobalFlags completes the values of the flags that all commands have. The calls fail only for a flag that does not exist.
func completeGlobalFlags(root *cobra.Command) {
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]cobra.Completion{"text", "json"}, cobra.ShellCompDirectiveNoFileComp))
	_ = root.MarkPersistentFlagDirname("tls-dir")
}
