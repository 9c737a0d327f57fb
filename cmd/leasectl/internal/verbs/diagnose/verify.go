package diagnose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verify"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
)

// The findings of leasectl verify.
const (
	exitDifferent = cli.ExitCode(3)
	exitGaps      = cli.ExitCode(4)
)

// verification has the flags of leasectl verify.
type verification struct {
	db    cli.DatabaseFlags
	job   verify.Job
	cache verifiedCache
	file  stateFile
}

// Verify returns the command verify.
func Verify(o *cli.Options) *cobra.Command {
	v := &verification{cache: verifiedCache{o: o}}
	c := &cobra.Command{
		Use:   "verify MAPPING (--postgres DSN | --mysql DSN | --sqlite FILE)",
		Short: "Compare the cached values with the database, and report those that differ",
		Long: `Compare the cached values with the database, and report those that differ. Writers that bypass the cache leave such values behind.

MAPPING is a TOML file with a rule for each kind of key. Columns are compared with the fields of the value's JSON:

  [[rule]]
  key   = "product:{id:int}"
  query = "SELECT name, cents FROM product WHERE id = {id}"

The application can keep running. A value is reported only if it differs from the primary in two snapshots, --grace apart, and the
cache has kept the same version in between. The command never writes to the database. See docs/operate/verify.md.

Exit codes: 0 no difference; 1 not finished; 2 wrong command line or mapping; 3 differences, even if they were invalidated;
4 no difference, but the mapping does not fit some values, or no value was compared.
For a mapping with tables and no rules, the command only checks that a follower is up to date, and exits with 0 or 4.`,
		Example: `  leasectl verify verify.toml --postgres postgres://reader@db/shop
  leasectl verify verify.toml --sqlite shop.db --prefix product: --invalidate
  leasectl verify verify.toml --mysql 'reader@tcp(db:3306)/shop' --rate 2000 --state verify.state -o json`,
		Args: cli.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return v.run(c, o, args[0]) },
	}
	v.db.Register(c)
	f := c.Flags()
	f.Lookup("schema").Hidden = true // it is about the fence
	f.IntVar(&v.job.Rate, "rate", 500, "maximum number of queries per second")
	f.DurationVar(&v.job.Grace, "grace", 15*time.Second, "how long a writer without intents may take from its commit to its invalidation")
	f.BoolVar(&v.job.Invalidate, "invalidate", false, "invalidate the values that differ")
	f.BoolVar(&v.job.Disk, "disk", false, "also compare the values of the disk tier, which brings them into memory")
	f.StringVar(&v.cache.prefix, "prefix", "", "check only keys with this prefix; default: the namespace of the mapping")
	f.BoolVar(&v.cache.noMetrics, "no-metrics", false, "keep the results out of the node's metrics, so that a test run fires no alert")
	f.StringVar(&v.file.path, "state", "", "save the progress in this file; the same command resumes from it, and removes it when finished")
	return c
}

func (v *verification) run(c *cobra.Command, o *cli.Options, mappingFile string) error {
	text, err := v.configure(mappingFile)
	if err != nil {
		return fmt.Errorf("%w: %w", cli.ErrUsage, err)
	}
	src, err := v.db.Open()
	if err != nil {
		return err
	}
	defer src.Close()
	if v.onlyQueries() {
		return v.checkFollower(c, o)
	}
	v.job.Cache, v.job.Database = &v.cache, verify.Database{DB: src.DB, Dialect: src.Dialect, Timeout: o.Timeout}
	cluster, err := v.cache.cluster(c.Context())
	if err != nil {
		return err
	}
	state, err := v.file.load(cluster, src.Name, text, v.cache.prefix, v.job.Invalidate, v.job.Disk)
	if err != nil {
		return err
	}
	err = v.walk(c.Context(), state, c.ErrOrStderr())
	if err == nil || state.Report.Done() > 0 {
		err = errors.Join(err, verifyResult{err == nil, &state.Report}.write(c.OutOrStdout(), o))
	}
	if err != nil {
		return err
	}
	switch err := v.file.remove(); {
	case err != nil:
		return err
	case state.Report.Different > 0:
		return exitDifferent
	case state.Report.HasGaps():
		return exitGaps
	case state.Report.Done() == 0 && v.cache.prefix != "": // otherwise a scheduled job with a mistyped prefix would always pass
		c.PrintErrf("no key begins with %q: compare --prefix, or the mapping's namespace, with `leasectl keys`\n", v.cache.prefix)
		return exitGaps
	}
	return nil
}

func (v *verification) onlyQueries() bool {
	return len(v.job.Mapping.Rules) == 0 && len(v.job.Mapping.Tables) > 0
}

// checkFollower is all that can be done for cached queries, because the cache does not have their statements.
func (v *verification) checkFollower(c *cobra.Command, o *cli.Options) error {
	var status api.Status
	if _, err := o.Request(c.Context(), http.MethodGet, api.PathStatus, nil, nil, &status); err != nil {
		return err
	}
	if o.JSON() {
		if err := (verifyResult{true, &verify.NewState().Report}).write(c.OutOrStdout(), o); err != nil {
			return err
		}
	}
	c.PrintErrln("No value was compared, because the mapping has no rules. To compare cached queries, call CheckFreshness in the program.")
	markers := v.job.Mapping.Namespace + reserved.MarkerPrefix
	if !slices.ContainsFunc(status.Followed, func(f api.Followed) bool { return f.Proven && slices.Contains(f.Prefixes, markers) }) {
		c.PrintErrln("No follower of its tables is up to date: run `leasectl doctor`.")
		return exitGaps
	}
	c.PrintErrln("A follower of its tables is up to date.")
	return nil
}

// configure checks the flags, and reads the mapping. It returns its text.
func (v *verification) configure(mappingFile string) (string, error) {
	if err := errors.Join(cli.FlagInRange("--rate", v.job.Rate, 1, 1_000_000), cli.FlagInRange("--grace", v.job.Grace, 0, time.Hour)); err != nil {
		return "", err
	}
	if v.db.Schema != "" {
		return "", errors.New("--schema applies only to the fence: put schema names in the queries")
	}
	text, err := os.ReadFile(mappingFile)
	if err != nil {
		return "", err
	}
	if v.job.Mapping, err = mapping.Parse(text); err == nil && !v.onlyQueries() {
		err = v.job.Mapping.CheckQueries()
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", mappingFile, err)
	}
	v.cache.prefix = cmp.Or(v.cache.prefix, v.job.Mapping.Namespace)
	return string(text), nil
}

// checkpointEvery limits how much work a killed command loses, and how long a difference takes to reach the metrics.
const checkpointEvery = 5 * time.Second

// walk runs the job, and shows, saves and publishes its progress.
func (v *verification) walk(ctx context.Context, state *verify.State, stderr io.Writer) error {
	bar := newVerifyBar(stderr, state)
	defer bar.clear()
	v.cache.published = state.Report
	var last time.Time
	checkpoint := func(finished bool) error {
		last = time.Now()
		return errors.Join(v.file.save(), v.cache.publish(ctx, state.Report, finished))
	}
	v.job.AfterStep = func() error {
		bar.update()
		if time.Since(last) < checkpointEvery {
			return nil
		}
		return checkpoint(false)
	}
	err := v.job.Run(ctx, state)
	if err != nil && ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil && last.IsZero() {
		return err // a state without progress would only reject the corrected command
	}
	return cmp.Or(err, checkpoint(err == nil))
}
