package db

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	defaultFollowWait = time.Minute
	// silentFollowWait is how long the command waits before it says why.
	silentFollowWait = 3 * time.Second
)

func newFollowWait(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "wait [MAPPING]",
		Short: "Wait until the follower has processed all earlier commits",
		Long: `Wait until the follower has invalidated the keys of all earlier commits, for example after a migration or an import. With a
mapping it waits only for that namespace. It fails after a minute, or after --timeout if that is given.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var f followed
			if len(args) > 0 {
				if err := f.read(args[0]); err != nil {
					return err
				}
			}
			limit := defaultFollowWait
			if c.Flags().Changed("timeout") {
				limit = o.Timeout
			}
			reply, err := awaitProofs(c.Context(), o, limit, c.ErrOrStderr(), func(m api.Followed) bool { return len(args) > 0 && m.Namespace != f.Namespace })
			if err != nil {
				return err
			}
			return o.Show(c.OutOrStdout(), reply, func(w io.Writer) error {
				_, err := fmt.Fprintln(w, "all earlier commits are invalidated")
				return err
			})
		},
	}
}

// awaitProofs waits for proofs whose stamps are later than its first request:
//
//	1 A heartbeat. 2 W commits, and waits. 3 The proof of that heartbeat releases W. 4 W reads v0.
func awaitProofs(ctx context.Context, o *cli.Options, limit time.Duration, notes io.Writer, skip func(api.Followed) bool) (reply []byte, err error) {
	var since api.Stamp
	var noted bool
	for began := time.Now(); time.Since(began) < limit && ctx.Err() == nil; time.Sleep(25 * time.Millisecond) {
		var node api.Following
		if reply, err = o.Request(ctx, http.MethodGet, api.PathFollow, nil, nil, &node); err != nil {
			if since.Process == "" {
				return nil, err
			}
			continue // the node may be restarting
		}
		if node.Now.Process != since.Process {
			since = node.Now
		}
		wanted := slices.DeleteFunc(node.Followed, skip)
		if len(wanted) == 0 {
			return nil, errors.New("the cluster has no such mapping: run `leasectl follow install`")
		}
		i := slices.IndexFunc(wanted, func(m api.Followed) bool { return !m.Stamp.After(since) })
		if i < 0 {
			return reply, nil
		}
		if !noted && !wanted[i].Proven && time.Since(began) > silentFollowWait {
			noted = true
			_, _ = fmt.Fprintln(notes, "note: no follower has reported so far: start `leasectl follow run`, or read its log")
		}
		err = fmt.Errorf("no follower of the namespace %q has caught up within %v: check `leasectl follow run`, or wait longer with --timeout", wanted[i].Namespace, limit)
	}
	if ctx.Err() != nil || err == nil {
		err = errors.New("interrupted")
	}
	return nil, err
}
