package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/adminclient"
	"github.com/leasecache/leasecache/internal/redact"
)

// Options are the global flags.
type Options struct {
	adminclient.Client
	Servers []string // all addresses of --server, of which Server is the first that replies
	output  string
}

// serverVariable is the environment variable with the default of --server.
const serverVariable = "LEASECTL_SERVER"

// JSON reports whether the output is JSON.
func (o *Options) JSON() bool { return o.output == "json" }

// Validate checks the global flags.
func (o *Options) Validate() error {
	if o.output != "text" && o.output != "json" {
		return fmt.Errorf("-o %s: use text or json", redact.Argument(o.output))
	}
	name := "--server"
	if o.Server == os.Getenv(serverVariable) {
		name = serverVariable
	}
	if err := redact.CheckAddress(o.Server); err != nil {
		return fmt.Errorf("%s %w; log in with --token-file", name, err)
	}
	o.Servers = strings.Split(strings.ReplaceAll(o.Server, ", ", ","), ",")
	if slices.ContainsFunc(o.Servers, lacksPort) {
		return fmt.Errorf("%s %s: use HOST:ADMINPORT, such as 127.0.0.1:11212", name, o.Server)
	}
	if o.Timeout <= 0 {
		return fmt.Errorf("--timeout %v: use a duration such as 5s", o.Timeout)
	}
	o.Server = o.Servers[0]
	return nil
}

// checkAddresses refuses a login in the addresses that only some commands take.
func checkAddresses(c *cobra.Command) error {
	for _, name := range []string{"addr", "health"} {
		address, _ := c.Flags().GetString(name) // it is empty if the command lacks the flag
		if err := redact.CheckAddress(address); err != nil {
			return fmt.Errorf("--%s %w", name, err)
		}
	}
	return nil
}

func lacksPort(address string) bool {
	_, port, _ := net.SplitHostPort(address) // it is empty after an error
	_, err := strconv.ParseUint(port, 10, 16)
	return err != nil
}

// chooseServer selects the first address whose node replies. If none does, the first one stays, so that the command reports why.
func (o *Options) chooseServer(ctx context.Context) {
	for _, server := range o.Servers {
		node := o.Client
		node.Server, node.Timeout = server, min(o.Timeout, 2*time.Second)
		if node.CheckAlive(ctx) == nil {
			o.Server = server
			return
		}
	}
}

// Register adds the global flags to the root command.
func (o *Options) Register(root *cobra.Command) {
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		err := cmp.Or(o.Validate(), checkAddresses(c))
		if err == nil && len(o.Servers) > 1 {
			o.chooseServer(c.Context())
		}
		return err
	}
	root.PersistentFlags().StringVar(&o.Server, "server", cmp.Or(os.Getenv(serverVariable), "127.0.0.1:11212"), "admin address of a leasecached, HOST:ADMINPORT, or several with commas; or set "+serverVariable)
	root.PersistentFlags().Lookup("server").DefValue = redact.Address(o.Server) // the help shows it
	root.PersistentFlags().DurationVar(&o.Timeout, "timeout", 5*time.Second, "how long to wait for a node that does not reply; some commands then wait for the rest of the cluster")
	root.PersistentFlags().StringVarP(&o.output, "output", "o", "text", "output format: text, or json for the server's unchanged reply")
	o.AddFlags(root.PersistentFlags())
	completeGlobalFlags(root)
}

// completeGlobalFlags completes the values of the flags that all commands have. The calls fail only for a flag that does not exist.
func completeGlobalFlags(root *cobra.Command) {
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]cobra.Completion{"text", "json"}, cobra.ShellCompDirectiveNoFileComp))
	_ = root.MarkPersistentFlagDirname("tls-dir")
}
