package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/server/admin/api"
)

func newSet(o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "set session-ttl DURATION",
		Short: "Change a setting of the cluster: how long a session lasts",
		Long: `Change a setting of the cluster: how long a session lasts, from 1s to 30s. The shards of a lost node have no owner for that long.

Each node uses the new value after its next start, so restart the nodes one after the other.`,
		Args: exactly(2),
		RunE: func(c *cobra.Command, args []string) error {
			if args[0] != "session-ttl" {
				return fmt.Errorf("%w: unknown setting %q; use session-ttl", errUsage, args[0])
			}
			ttl, err := time.ParseDuration(args[1])
			if err != nil {
				return fmt.Errorf("%w: %q is not a duration such as 5s", errUsage, args[1])
			}
			return o.order(c, api.PathSet, api.SetRequest{SessionTTLMS: ttl.Milliseconds()},
				fmt.Sprintf("sessions last %v; each node applies this at its next start", ttl))
		},
	}
}
