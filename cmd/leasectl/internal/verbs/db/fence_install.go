package db

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/migrations"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/redact"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// installation says in which database to install the fence, and for which cluster.
type installation struct {
	db      cli.DatabaseFlags
	print   string
	cluster string
	shards  uint32
	retire  string // the ids that the cluster had before, separated by commas
}

func newFenceInstall(o *cli.Options) *cobra.Command {
	i := &installation{}
	c := &cobra.Command{
		Use:   "install (--postgres DSN | --mysql DSN | --sqlite FILE | --print DATABASE)",
		Short: "Create the table leasecache_fence in your database, with a row for each shard",
		Long: `Create the table leasecache_fence in your database, with a row for each shard.

Writers with intents need it; without it their updates fail. The command never changes existing rows, so it can be repeated at any
time, also while writers are active. Without --cluster and --shards it asks --server for both.

After the loss of its data directories, a cluster comes back empty and with a new id, and writers of the old one may still commit.
--retire OLD-ID rejects those writers permanently. It waits for their open transactions, and only then creates the new rows.
It also flushes the cluster that remains, whose values may miss writes that went through the retired one.
That ends its sessions and locks, unless they are durable.
Until an earlier cluster is retired, updates work, but clients cache nothing.

--print postgres, mysql or sqlite does not connect to a database. It prints the SQL, which you can add to your own migrations.
The database user needs the right to create a table. Programs that read and write need SELECT and UPDATE on the table.`,
		Example: `  leasectl fence install --postgres postgres://admin@db/shop
  leasectl fence install --mysql 'admin@tcp(db:3306)/shop'
  leasectl fence install --sqlite shop.db
  leasectl fence install --retire 6f1c00aa --postgres postgres://admin@db/shop
  leasectl fence install --print postgres > migrations/0042_leasecache_fence.sql`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if i.print == "" {
				if err := i.db.UseEnvironment(); err != nil {
					return err
				}
			}
			if err := i.validate(); err != nil {
				return fmt.Errorf("%w: %w", cli.ErrUsage, err)
			}
			if err := i.readCluster(c.Context(), o); err != nil {
				return err
			}
			if i.print != "" {
				_, err := io.WriteString(c.OutOrStdout(), strings.ReplaceAll(migrations.File(i.print, i.cluster, i.shards), "leasecache_fence", i.db.FenceTable()))
				return err
			}
			done, err := i.install(c.Context(), o, cli.GivenFlags(c, &i.db))
			if err != nil {
				return err
			}
			if o.JSON() {
				return render.JSON(c.OutOrStdout(), done)
			}
			return done.text(c.OutOrStdout())
		},
	}
	i.db.Register(c)
	f := c.Flags()
	f.StringVar(&i.print, "print", "", "print the migration for this kind of database: postgres, mysql or sqlite")
	f.StringVar(&i.retire, "retire", "", "id of the cluster before it lost its data directories, or several ids separated by commas; their writers are rejected permanently")
	f.StringVar(&i.cluster, "cluster", "", "id of the cluster; default: ask --server")
	f.Uint32Var(&i.shards, "shards", 0, "number of shards of the cluster; default: ask --server")
	return c
}

// maxPrintedShards is the limit of the migration for MySQL, which generates the rows by itself.
const maxPrintedShards = 100_000

func (i *installation) validate() error {
	given := i.db.Given()
	if i.print != "" {
		given++
	}
	switch {
	case given != 1:
		return errors.New("give exactly one of --postgres, --mysql, --sqlite and --print")
	case (i.cluster == "") != (i.shards == 0):
		return errors.New("give both --cluster and --shards, or none to ask --server")
	case i.print != "" && !slices.Contains([]string{migrations.Postgres, migrations.MySQL, migrations.SQLite}, i.print):
		return fmt.Errorf("--print %s: use postgres, mysql or sqlite", redact.Argument(i.print))
	case i.print != "" && i.retire != "":
		return errors.New("--retire changes the database: it cannot be combined with --print")
	case i.print != "" && i.print != migrations.Postgres && i.db.Schema != "":
		return errors.New("--schema needs --postgres or --print postgres")
	case !isClusterID(i.cluster):
		return fmt.Errorf("--cluster %q is not an id: use letters, digits, dots, dashes and underscores", i.cluster)
	case !isClusterID(i.retire), i.retire != "" && len(i.retired()) == 0:
		return fmt.Errorf("--retire %q is not an id", i.retire)
	}
	return nil
}

func (i *installation) retired() []string {
	return strings.FieldsFunc(i.retire, func(r rune) bool { return r == ',' })
}

func isClusterID(id string) bool {
	return !strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' || r == '\'' || r == '\\' })
}

// readCluster asks the server for the cluster's id and number of shards, unless the flags have them.
func (i *installation) readCluster(ctx context.Context, o *cli.Options) error {
	if i.cluster == "" {
		var owners api.Owners
		if _, err := o.Request(ctx, http.MethodGet, api.PathOwners, nil, nil, &owners); err != nil {
			return err
		}
		if owners.Cluster == "" || len(owners.Shards) == 0 {
			return fmt.Errorf("%s has not joined a cluster yet: retry when it is ready, or give --cluster and --shards", o.Server)
		}
		i.cluster, i.shards = owners.Cluster, uint32(len(owners.Shards))
	}
	if slices.Contains(i.retired(), i.cluster) {
		return fmt.Errorf("%w: %s is the id of the running cluster, whose writers would be rejected permanently: --retire needs the id that it had before", cli.ErrUsage, i.cluster)
	}
	if i.print != "" && i.shards > maxPrintedShards {
		return fmt.Errorf("%d shards are too many for a migration; install the fence directly in the database", i.shards)
	}
	return nil
}

// installed is the result of an installation, in the form of -o json.
type installed struct {
	Database string   `json:"database"`
	Cluster  string   `json:"cluster"`
	Shards   uint32   `json:"shards"`
	Rows     int64    `json:"rows"`
	Retired  string   `json:"retired,omitempty"`
	Others   []string `json:"others"`            // other clusters that have rows
	Warning  string   `json:"warning,omitempty"` // why clients fill nothing

	Flushed    bool   `json:"flushed,omitempty"`     // after a retirement
	NotFlushed string `json:"not_flushed,omitempty"` // why not, and the command to run
}

func (i *installation) install(ctx context.Context, o *cli.Options, flags diagnosis.Outside) (*installed, error) {
	src, err := i.db.Open()
	if err != nil {
		return nil, err
	}
	defer src.Close()
	name := src.Name
	done := &installed{Database: name, Cluster: i.cluster, Shards: i.shards, Retired: i.retire, Others: []string{}}
	if i.retire != "" {
		flushErr, err := i.retireOthers(ctx, o, src)
		if err != nil {
			return nil, fmt.Errorf("%s: nothing was installed: %w", name, err)
		}
		done.Flushed = flushErr == nil
		if !done.Flushed {
			done.NotFlushed = fmt.Sprintf("%v. If cluster %s has values, they may be old: "+
				"run `leasectl flush --server HOST:ADMINPORT%s` "+
				"with one of its nodes, which also ends the sessions that are not durable",
				flushErr, i.cluster, flags.Login)
		}
	}
	if err := src.Fence.Install(ctx, i.cluster, i.shards); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if err := src.Fence.Installed(ctx, i.cluster, i.shards); errors.Is(err, client.ErrMustNotFill) {
		done.Warning = errors.Unwrap(err).Error()
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	counts, err := src.RowCounts(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	done.Rows = counts[i.cluster]
	for _, cluster := range slices.Sorted(maps.Keys(counts)) {
		if cluster != i.cluster && !slices.Contains(i.retired(), cluster) {
			done.Others = append(done.Others, cluster)
		}
	}
	return done, nil
}

func (d *installed) text(w io.Writer) error {
	others := "none"
	if len(d.Others) > 0 {
		others = strings.Join(d.Others, ", ") + ": if this cluster was set up again and had one of these ids before, repeat the command with --retire ID"
	}
	fence := fmt.Sprintf("a row for each of %d shards of cluster %s", d.Shards, d.Cluster)
	if d.Rows > int64(d.Shards) {
		fence += fmt.Sprintf(", and %d more, which are harmless", d.Rows-int64(d.Shards))
	}
	lines := []string{"database", d.Database, "fence", fence}
	if d.Retired != "" {
		lines = append(lines, "retired", d.Retired+": its writers are rejected permanently")
	}
	if d.Flushed {
		lines = append(lines, "flushed", "all values of cluster "+d.Cluster)
	} else if d.NotFlushed != "" {
		lines = append(lines, "flushed", "no: "+d.NotFlushed)
	}
	if d.Warning != "" {
		lines = append(lines, "warning", d.Warning)
	}
	return render.Facts(w, append(lines,
		"others", others,
		"rights", "programs that read and write need GRANT SELECT, UPDATE ON leasecache_fence",
	)...)
}
