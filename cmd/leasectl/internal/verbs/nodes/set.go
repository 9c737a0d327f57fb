package nodes

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Set returns the command set.
func Set(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "set session-ttl DURATION",
		Short: "Change a setting of the cluster: how long a session lasts",
		Long: `Change a setting of the cluster: how long a session lasts, from 1s to 30s. The shards of a lost node have no owner for that long.

Each node uses the new value after its next start, so restart the nodes one after the other.`,
		Args: cli.Exactly(2),
		RunE: func(c *cobra.Command, args []string) error {
			if args[0] != "session-ttl" {
				return fmt.Errorf("%w: unknown setting %q; use session-ttl", cli.ErrUsage, args[0])
			}
			ttl, err := time.ParseDuration(args[1])
			if err != nil {
				return fmt.Errorf("%w: %q is not a duration such as 5s", cli.ErrUsage, args[1])
			}
			return order(c, o, api.PathSet, api.SetRequest{SessionTTLMS: ttl.Milliseconds()},
				fmt.Sprintf("sessions last %v; each node applies this at its next start", ttl))
		},
	}
}
