package diagnose

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow/mysql"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow/postgres"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// Doctor returns the command doctor.
func Doctor(o *cli.Options) *cobra.Command {
	var db cli.DatabaseFlags
	var failOn string
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Report what is wrong with the cluster, and which command fixes it",
		Long: `Report what is wrong with the cluster, and which command fixes it. The command changes nothing.

It checks quorum, lost and slow nodes, the network, clocks, limits, memory, disks, versions, certificates, logins, intents,
doubts, the hit rate, keys that are never cached or that no follower covers, flushes, stampedes and hot keys. With a database it also checks the
table of the fence, and that the cluster caches this database and no other. Even if no follower runs, it finds followed
tables that reject writes with --postgres, and wrong settings of the log with --mysql.

The exit code is 0 if there are no findings, 1 if there are findings or the node does not reply, and 2 for a wrong command line.`,
		Example: `  leasectl doctor
  leasectl doctor --postgres postgres://app@db/shop
  leasectl doctor --fail-on critical -o json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if failOn != api.Warning && failOn != api.Critical {
				return fmt.Errorf("%w: --fail-on %s: use warning or critical", cli.ErrUsage, failOn)
			}
			if err := db.UseEnvironment(); err != nil {
				return err
			}
			var fence *database.Source
			if db.Options != (database.Options{}) {
				if fence, err = db.Open(); err != nil {
					return err
				}
				defer fence.Close()
			}
			outside := cli.GivenFlags(c, &db)
			outside.Harms, outside.HarmsError = examineFollowed(c.Context(), o, db.Options)
			e := examine(c.Context(), o, fence, outside)
			if o.JSON() {
				err = render.JSON(c.OutOrStdout(), e)
			} else {
				err = e.text(c.OutOrStdout())
			}
			fails := func(f api.Finding) bool { return failOn == api.Warning || f.Severity == api.Critical }
			if err == nil && slices.ContainsFunc(e.Findings, fails) {
				return cli.ErrSilent
			}
			return err
		},
	}
	db.Register(c)
	c.Flags().StringVar(&failOn, "fail-on", api.Warning, "the lowest severity that makes the exit code 1: warning or critical")
	return c
}

// examination is the result of doctor, in the form of -o json.
type examination struct {
	Cluster    string          `json:"cluster"`
	Nodes      int             `json:"nodes"`
	Examined   int             `json:"examined"`           // nodes with a report
	Database   string          `json:"database,omitempty"` // whose fence was checked
	Findings   []api.Finding   `json:"findings"`
	Followed   []api.Followed  `json:"followed,omitempty"`
	Connectors []api.Connector `json:"connectors,omitempty"`
	Notes      []string        `json:"notes,omitempty"`

	unfenced bool
}

// examine checks the cluster, and the fence unless that is nil.
func examine(ctx context.Context, o *cli.Options, fence *database.Source, outside diagnosis.Outside) *examination {
	sent := time.Now()
	v, err := overview(ctx, o)
	if err != nil {
		v, outside.NoReply = &api.Overview{}, err
	} else {
		outside.Clock = diagnosis.ClockOffset(v.Time, sent, time.Now())
		if fence != nil {
			ctx, cancel := context.WithTimeout(ctx, o.Timeout)
			defer cancel()
			examineFence(ctx, o, fence, v, &outside)
		}
	}
	diagnosis.ExamineOutside(v, &outside)
	e := &examination{Cluster: v.Cluster, Nodes: len(v.Nodes), Database: outside.Database, Findings: v.Findings, Followed: diagnosis.OldestProofs(v), unfenced: outside.Unfenced}
	e.Connectors, e.Notes = v.Connectors, outside.Notes(v)
	for _, m := range v.Nodes {
		if m.Report != nil {
			e.Examined++
		}
	}
	return e
}

// examineFollowed looks at what following has installed in a database.
func examineFollowed(ctx context.Context, o *cli.Options, db database.Options) ([]api.Harm, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	switch {
	case db.Postgres != "":
		config, err := database.ParsePostgres(db.Postgres)
		if err != nil {
			return nil, err
		}
		return postgres.Examine(ctx, config)
	case db.MySQL != "":
		config, err := database.ParseMySQL(db.MySQL)
		if err != nil {
			return nil, err
		}
		return mysql.Examine(ctx, config)
	}
	return nil, nil
}

func examineFence(ctx context.Context, o *cli.Options, src *database.Source, v *api.Overview, out *diagnosis.Outside) {
	out.Database = src.Name
	if src.LacksFence(ctx) {
		out.Fence, out.FenceError = diagnosis.FenceAbsent, errors.New("the table leasecache_fence does not exist")
		return
	}
	switch out.FenceError = src.Fence.Installed(ctx, v.Cluster, uint32(v.Shards)); {
	case errors.Is(out.FenceError, sqlfence.ErrNotInstalled):
		out.Fence = diagnosis.FenceMissing
		if _, err := src.Fence.LaterClusters(ctx, v.Cluster); err != nil { // it reads the table
			out.Fence = diagnosis.FenceAbsent
		}
	case errors.Is(out.FenceError, client.ErrMustNotFill):
		out.Fence = diagnosis.FenceForbids
	case out.FenceError != nil:
		out.Fence = diagnosis.FenceUnreadable
	default:
		out.LaterClusters, out.FenceError = src.Fence.LaterClusters(ctx, v.Cluster)
		if out.FenceError != nil {
			out.Fence = diagnosis.FenceUnreadable
		}
		out.OtherDatabase = differs(ctx, o, reserved.DatabaseKey, src.Fence.Identity) || differs(ctx, o, reserved.InstanceKey, src.Fence.Instance)
	}
}

// differs reports whether the cluster has another identity under a key than the database. As for clients, one that is unknown
// does not differ.
func differs(ctx context.Context, o *cli.Options, key string, identity func(context.Context) (string, error)) bool {
	own, err := identity(ctx)
	if err != nil || own == "" {
		return false
	}
	var cached api.Peeked
	_, err = o.Request(ctx, http.MethodGet, api.PathPeek, url.Values{"key64": {base64.StdEncoding.EncodeToString([]byte(key))}}, nil, &cached)
	return err == nil && slices.ContainsFunc(cached.Values, func(v api.Get) bool { return v.Found && string(v.Data) != own })
}

func (e *examination) text(w io.Writer) error {
	s := render.NewScreen(w)
	for _, f := range e.Findings {
		addHeadline(s, &f)
		s.Paragraph(render.Plain, findingIndent, f.Detail)
		s.Paragraph(render.Plain, findingIndent, f.Cure)
		s.Line(render.Bold, findingIndent+"$ "+f.Command)
		s.Line(render.Plain, "")
	}
	if e.Nodes > 0 {
		fence := "To check the fence's table too, give --postgres, --mysql or --sqlite."
		if e.unfenced {
			fence = "There is no fence in " + e.Database + ". The follower needs none, but Update and the loaders of sqlfence do."
		} else if e.Database != "" {
			fence = "Checked the fence in " + e.Database + "."
		}
		s.Line(render.Bold, problemCount(e.Findings)+".")
		s.Paragraph(render.Plain, "", fmt.Sprintf("Examined %d of %d nodes of cluster %s. %s", e.Examined, e.Nodes, e.Cluster, fence))
		for _, f := range e.Followed {
			s.Paragraph(render.Plain, "", "Followed: "+followedText(&f)+".")
		}
		for _, c := range e.Connectors {
			s.Paragraph(render.Plain, "", c.Verdict)
		}
		for _, note := range e.Notes {
			s.Paragraph(render.Plain, "", "Note: "+note)
		}
	}
	return s.Print()
}

const findingIndent = "          "

func addHeadline(s *render.Screen, f *api.Finding) {
	colour := render.Yellow
	if f.Severity == api.Critical {
		colour = render.Red
	}
	s.Paragraph(colour, fmt.Sprintf("%-*s", len(findingIndent), strings.ToUpper(f.Severity)), f.Problem)
}

func problemCount(findings []api.Finding) string {
	switch len(findings) {
	case 0:
		return "No problems found"
	case 1:
		return "1 problem found"
	}
	return fmt.Sprintf("%d problems found", len(findings))
}
