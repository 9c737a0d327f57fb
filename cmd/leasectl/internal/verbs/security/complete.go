package security

import (
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/server/admin/api"
)

// completeUser completes the first argument with the names of the cluster's users.
func completeUser(o *cli.Options) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, _ string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
		var u api.Users
		if len(args) != 0 || o.Validate() != nil {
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
