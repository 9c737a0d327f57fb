package db

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow/postgres"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/server/admin/api"
)

// kindName matches the name of a statement, with or without the prefix that top shows.
var kindName = regexp.MustCompile(`^(\S*sql:)?[0-9a-f]{8}-\w+:?(\s|$)`)

// isFromTop reports whether a text is a statement as top shows it. refusal is the result of taking it for SQL, where ? is an operator.
func isFromTop(text string, refusal error) bool {
	return kindName.MatchString(text) || strings.Contains(text, "…") && !strings.Contains(text, "'") || strings.Contains(text, "?") && postgres.IsInvalidSQL(refusal)
}

// explainFromTop prefers the program's report to a plan, because the text lacks its literals, and may be cut.
func explainFromTop(c *cobra.Command, o *cli.Options, db *postgres.Database, text string) error {
	k, unreported := findReported(c, o, text)
	if k != nil {
		text = k.Statement
	}
	guess, err := db.Explain(c.Context(), sqldeps.FromShape(text))
	planned := !strings.Contains(text, "…") && !postgres.IsInvalidSQL(err)
	switch {
	case k == nil && !planned:
		return fmt.Errorf("%w; give the statement's own SQL, in which each ? is a value or a parameter such as $1", unreported)
	case k == nil, k.Advice == "" && planned && err == nil && !slices.ContainsFunc(guess.Tables, func(t *sqldeps.Table) bool { return t.Whole != "" }):
		c.PrintErrln("Each ? is taken for a parameter of its own.")
		return printExplanation(c, o, guess, err)
	case o.JSON():
		return render.JSON(c.OutOrStdout(), map[string]any{"reported": k})
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "%d hits in %d reads of the last minute\n%s\n", k.Hits, k.Reads,
		cmp.Or(k.Advice, "its program reports nothing to fix; give its own SQL to see what it depends on"))
	return err
}

func findReported(c *cobra.Command, o *cli.Options, text string) (*api.Kind, error) {
	var overview api.Overview
	if _, err := o.Request(c.Context(), http.MethodGet, api.PathOverview, nil, nil, &overview); err != nil {
		return nil, err
	}
	name := strings.TrimRight(kindName.FindString(text), ": ") + ":"
	for _, k := range overview.Kinds {
		if k.Statement == text || k.Prefix == name || strings.HasSuffix(k.Prefix, reserved.MarkerPrefix+name) {
			return &k, nil
		}
	}
	return nil, errors.New("no program has reported this statement in the last minute")
}
