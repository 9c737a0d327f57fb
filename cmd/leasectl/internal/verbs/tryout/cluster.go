package tryout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/trial"
	"github.com/leasecache/leasecache/shard"
)

// Cluster returns the command cluster.
func Cluster() *cobra.Command {
	var o trial.Options
	c := &cobra.Command{
		Use:   "cluster",
		Short: "Run a cluster of three nodes on this machine, to try it out",
		Long: `Run a cluster of three nodes on this machine until ctrl-C, to try it out.

Each node is a separate process. A table shows which node owns how many shards, and is printed again after each change: kill a
node, and the others take over its shards. The signal USR1 to this command starts all ended nodes again.
The data is removed at the end, unless --dir is given.

Each run without --dir is a new cluster, which needs its own "leasectl fence install", with --retire for the previous one.
This command does not support TLS; for that, see docs/install/production.md.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if o.Nodes < 1 || o.Nodes > 100 {
				return fmt.Errorf("%w: --nodes must be from 1 to 100", cli.ErrUsage)
			}
			ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
			if !signal.Ignored(syscall.SIGHUP) { // ignored under nohup
				ends = append(ends, syscall.SIGHUP) // without this, the nodes would outlive a closed terminal and keep their ports
			}
			signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) // it stays caught, because a start script may repeat it
			ctx, restore := signal.NotifyContext(c.Context(), ends...)
			defer restore()
			nodes, err := trial.Start(o)
			if err == nil {
				err = watchCluster(ctx, nodes, c.OutOrStdout())
			}
			time.AfterFunc(time.Second, restore) // as in leasecached, only a later ctrl-C ends the program at once
			if len(nodes.Nodes) > 0 {
				fmt.Fprintln(c.ErrOrStderr(), "stopping")
			}
			return errors.Join(err, nodes.Stop())
		},
	}
	f := c.Flags()
	f.IntVar(&o.Nodes, "nodes", 3, "number of nodes")
	f.IntVar(&o.Port, "port", 11211, "client port of the first node; the next two ports are its admin and cluster ports; each further node adds 10")
	f.StringVar(&o.Dir, "dir", "", "store data and logs in this directory, created if missing, and keep them; default: a temporary directory")
	f.StringVar(&o.Binary, "leasecached", "", "the leasecached to run; default: the one next to leasectl, or in the PATH")
	f.StringArrayVar(&o.Flags, "flag", []string{"--memory=64MiB"}, "a flag for each leasecached, such as --flag=--memory=1GiB; may be repeated")
	return c
}

// watchCluster prints the owners after each change, once two readings in a row agree. It returns when ctx ends or all nodes have
// exited.
func watchCluster(ctx context.Context, nodes *trial.Cluster, out io.Writer) error {
	tick := time.NewTicker(cli.PollInterval)
	defer tick.Stop()
	restart := make(chan os.Signal, 1)
	signal.Notify(restart, syscall.SIGUSR1)
	defer signal.Stop(restart)
	reported := make(map[string]bool) // by node id: its exit was printed
	printHints := sync.OnceFunc(func() {
		first := nodes.Nodes[0]
		fmt.Fprintf(out, "dashboard: http://%s/ and on each other admin port\n", first.Admin)
		fmt.Fprintf(out, "in a terminal: leasectl --server %s top, or doctor\n", first.Admin)
		fmt.Fprintf(out, "to crash a node, once `leasectl nodes` shows three votes: kill -9 PID\n")
		fmt.Fprintf(out, "to bring it back: kill -USR1 %d\n", os.Getpid())
		fmt.Fprintf(out, "logs: %s and so on; ctrl-C stops all\n", first.Log)
	})
	var shown, last string
	served := make(map[int]bool)
	for {
		for _, n := range nodes.Nodes {
			if ended, err := n.Exited(); ended && !reported[n.ID] {
				reported[n.ID] = true
				err = cmp.Or(err, errors.New("it was stopped"))
				fmt.Fprintf(out, "%s %s ended: %v; the last line of its log: %s\n", time.Now().Format("15:04:05"), n.ID, err, n.LastLogLine())
				fmt.Fprintf(out, "to bring it back: kill -USR1 %d\n", os.Getpid())
			}
		}
		if len(reported) == len(nodes.Nodes) {
			return errors.New("all nodes have exited")
		}
		m, ok := nodes.Map(ctx)
		text, err := ownersTable(nodes, &m, ok, served)
		if err != nil {
			return err
		}
		if text == last && text != shown {
			shown = text
			fmt.Fprintf(out, "%s\n%s\n", time.Now().Format("15:04:05"), text)
			if ok {
				printHints()
			}
		}
		last = text
		select {
		case <-tick.C:
		case <-restart:
			if err := restartEnded(nodes); err != nil {
				return err
			}
			clear(reported)
		case <-ctx.Done():
			return nil
		}
	}
}

func restartEnded(nodes *trial.Cluster) error {
	var errs []error
	for _, n := range nodes.Nodes {
		if ended, _ := n.Exited(); ended {
			errs = append(errs, n.Restart())
		}
	}
	return errors.Join(errs...)
}

// ownersTable renders a row for each node, even if the map does not contain it yet. served has the processes that have had a session.
func ownersTable(nodes *trial.Cluster, m *shard.Map, ok bool, served map[int]bool) (string, error) {
	owned := make(map[string]int)
	state := make(map[string]shard.NodeState)
	for _, n := range m.Nodes {
		state[n.ID] = n.State
	}
	unowned := 0
	for _, o := range m.Owners {
		if o == shard.NoOwner {
			unowned++
			continue
		}
		owned[m.Nodes[o].ID]++
	}
	t := render.NewTable("NODE", "CLIENTS", "ADMIN", "PID#", "STATE", "SHARDS#")
	for _, n := range nodes.Nodes {
		s := string(state[n.ID])
		if gone, _ := n.Exited(); gone {
			s = "process ended"
		} else if s == "" || state[n.ID] == shard.Down && !served[n.PID()] {
			s = "joining"
		} else {
			served[n.PID()] = true
		}
		t.Add(n.ID, n.Client, n.Admin, n.PID(), s, owned[n.ID])
	}
	if ok && unowned > 0 {
		t.Add("no owner", "", "", "", "", unowned)
	}
	var b strings.Builder
	err := t.Write(&b, "")
	return b.String(), err
}
