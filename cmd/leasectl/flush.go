package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

func newFlush(o *options) *cobra.Command {
	var doubt, yes bool
	var wait time.Duration
	c := &cobra.Command{
		Use:   "flush",
		Short: "Drop all values; --doubt is for a database that lost commits",
		Long: `Drop all values of the whole cluster; --server can be any node. Intents and doubts remain. On a terminal the command asks for
confirmation.

--doubt is for a database that lost acknowledged commits, for example by a failover to a standby that lagged, or by restoring a backup.
Its fence rows may be old too, so writers that were fenced off could commit again. Every shard gets a new epoch, loses its values and is
in doubt: readers load from the database and fill nothing until a client with a fence, or "leasectl fence", has fenced the shard. Run it
when the database is up again, and before you rely on its values.

The command succeeds when every owner has confirmed it. Otherwise it names the shards without a confirmation. It is always safe to
repeat it.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if wait < time.Millisecond || wait > api.MaxFlushWaitMS*time.Millisecond {
				return fmt.Errorf("%w: --wait must be from 1ms to %v", errUsage, api.MaxFlushWaitMS*time.Millisecond)
			}
			if !yes && !o.json() && render.IsTerminal(c.InOrStdin()) {
				if err := confirm(c, "Drop every value of the cluster of "+o.Server+"?"); err != nil {
					return err
				}
			}
			var done api.Flushed
			reply, err := o.Command(c.Context(), api.PathFlush, api.FlushRequest{Doubt: doubt, WaitMS: wait.Milliseconds()}, &done)
			if err != nil {
				return err
			}
			if done.Shards == 0 || done.Doubt != doubt {
				return o.Unconfirmed("flush")
			}
			return o.show(c.OutOrStdout(), reply, func(w io.Writer) error {
				text := fmt.Sprintf("all %d shards are flushed", done.Shards)
				if doubt {
					text += " and in doubt; clients with a fence clear the doubt, or run `leasectl fence run --all`"
				}
				_, err := fmt.Fprintln(w, text)
				return err
			})
		},
	}
	c.Flags().BoolVar(&doubt, "doubt", false, "the database lost acknowledged commits: also put every shard in doubt")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().DurationVar(&wait, "wait", api.DefaultFlushWaitMS*time.Millisecond, "with --doubt, how long to wait for owners that do not reply")
	return c
}

func confirm(c *cobra.Command, question string) error {
	fmt.Fprint(c.ErrOrStderr(), question+" [y/N] ")
	line, err := bufio.NewReader(c.InOrStdin()).ReadString('\n')
	if answer := strings.ToLower(strings.TrimSpace(line)); err == nil && (answer == "y" || answer == "yes") {
		return nil
	}
	return errors.New("cancelled, nothing was changed: answer y, or use --yes")
}
