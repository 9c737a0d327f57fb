package keys

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
)

// missReasons explain a miss, if there is a special reason.
var missReasons = map[string]string{
	api.AnswerWait:        ": a reader is loading it",
	api.AnswerUnproven:    ": the key is followed, and no follower has given a recent proof",
	api.AnswerQuarantined: ": a writer's intent is open",
	api.AnswerDoubt:       ": it is in doubt until the database is fenced",
	api.AnswerClosed:      ": its shard is closed until the bounded intents of its former owner have expired",
}

// Get returns the command get.
func Get(o *cli.Options) *cobra.Command {
	var keys cli.KeyFlags
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Print a cached value, byte for byte; exit code 1 if there is none",
		Long: `Print a cached value, byte for byte; exit code 1 if there is none.

On a terminal, a value with control characters is shown in quotes, with escapes. A file or a pipe always gets the exact bytes.
The list of a value's parts is left out, except with -o json. inspect shows it, and whether a reader could still use the value.` + spellingHelp,
		Args: oneKey,
		RunE: func(c *cobra.Command, args []string) error {
			keys.Warn(c, args[0])
			name, err := keys.Name(args[0])
			if err != nil {
				return err
			}
			g, reply, err := askOwner(c.Context(), o, api.PathGet, name, relayGet)
			if err != nil {
				return err
			}
			err = o.Show(c.OutOrStdout(), reply, func(w io.Writer) error {
				if g.Meta != nil {
					_, _, g.Data = reserved.SplitParts(g.Meta.Flags, g.Data)
				}
				if f, ok := w.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
					g.Data = render.TerminalValue(g.Data)
				}
				_, err := w.Write(g.Data)
				return err
			})
			switch {
			case err != nil || g.Found:
				return err
			case o.JSON():
				return cli.ErrSilent // the JSON has the reason
			default:
				return fmt.Errorf("no value is cached under %s%s", name, missReasons[g.Answer])
			}
		},
	}
	keys.Register(c)
	return c
}
