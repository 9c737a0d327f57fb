package db

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow/postgres"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

func newFollowExplain(o *cli.Options) *cobra.Command {
	var f followed
	c := &cobra.Command{
		Use:   "explain [MAPPING] [SQL] --postgres DSN",
		Short: "Show what a cached query depends on, or which tables a rule must list",
		Long: `Given an SQL statement, show which changes invalidate its cached result. If the result depends on a whole table, the output says
how to make it depend on fewer rows. If it cannot be cached, the output has the reason, and the exit code is 1. Add the mapping
only if several namespaces follow this database. You can also give a statement or its name as "leasectl top" shows them.

Given only a mapping, or a statement with placeholders such as {id}, print the "from" setting that each rule needs.

Statements are planned, but never run. Connect as the program does, because its role and search_path decide what the names mean.`,
		Example: `  leasectl follow explain 'SELECT * FROM orders WHERE id = $1' --postgres postgres://app@db/shop
  LEASECTL_POSTGRES="$DATABASE_URL" leasectl follow explain shop.toml`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.flags.UseEnvironment(); err != nil {
				return err
			}
			if f.flags.Postgres == "" {
				return fmt.Errorf("%w: name the database with --postgres DSN: only PostgreSQL can say what a statement reads", cli.ErrUsage)
			}
			files, text := args[:len(args)-1], args[len(args)-1]
			if len(args) == 1 && !kindName.MatchString(text) && isMapping(text) {
				if err := f.prepare(text); err != nil && !errors.Is(err, mapping.ErrNoFrom) {
					return err
				}
				return explainRules(c, o, &f, f.rules)
			}
			if err := f.prepare(files...); err != nil {
				return err
			}
			switch rule, err := mapping.RuleFor(text); {
			case err != nil:
				return fmt.Errorf("%w: %w", cli.ErrUsage, err)
			case rule != nil:
				return explainRules(c, o, &f, []*mapping.Rule{rule})
			}
			return explainStatement(c, o, &f, text)
		},
	}
	f.flags.RegisterServers(c)
	for _, name := range []string{"mysql", "mysql-file"} {
		_ = c.Flags().MarkHidden(name) // it exists for a clear refusal
	}
	return c
}

// isMapping tells the name of a file from a statement.
func isMapping(arg string) bool {
	_, err := os.Stat(arg)
	return err == nil || !strings.ContainsAny(arg, " \t\r\n(")
}

type explainedRule struct {
	Key   string   `json:"key"`
	From  []string `json:"from"` // its entries in TOML
	Notes []string `json:"notes,omitempty"`
}

// explainRules prints TOML.
func explainRules(c *cobra.Command, o *cli.Options, f *followed, rules []*mapping.Rule) error {
	var all []explainedRule
	var text string
	for _, r := range rules {
		if !r.HasQuery() {
			continue
		}
		from, err := f.db.(*postgres.Database).ExplainRule(c.Context(), r)
		if err != nil {
			return fmt.Errorf("%s: %w", r.Key, err)
		}
		all = append(all, explainedRule{r.Key, append([]string{}, from.Entries...), from.Notes})
		for _, comment := range append([]string{r.Key}, from.Notes...) {
			text += "# " + render.Quote(comment) + "\n"
		}
		text += "from = [" + strings.Join(from.Entries, ", ") + "]\n"
	}
	if len(all) == 0 {
		return fmt.Errorf("%w: no rule of the mapping has a query: name a statement behind it", cli.ErrUsage)
	}
	if o.JSON() {
		return render.JSON(c.OutOrStdout(), map[string]any{"rules": all})
	}
	_, err := io.WriteString(c.OutOrStdout(), text)
	return err
}

func explainStatement(c *cobra.Command, o *cli.Options, f *followed, text string) error {
	db := f.db.(*postgres.Database)
	statement, err := db.Explain(c.Context(), text)
	if isFromTop(text, err) {
		return explainFromTop(c, o, db, text)
	}
	return printExplanation(c, o, statement, err)
}

func printExplanation(c *cobra.Command, o *cli.Options, statement *sqldeps.Statement, err error) error {
	out := explanation{Tables: []explainedTable{}}
	if why, refused := errors.AsType[*sqldeps.Refusal](err); refused {
		out.Reason, out.Cure = why.Reason, why.Cure
	} else if err != nil {
		return err
	} else {
		out.Cached = true
		for _, t := range statement.Tables {
			out.Tables = append(out.Tables, explainTable(t, statement.Dependencies(t)))
		}
	}
	if o.JSON() {
		err = render.JSON(c.OutOrStdout(), out)
	} else {
		err = out.print(c.OutOrStdout())
	}
	if err == nil && !out.Cached {
		err = errors.New("the statement is not cached")
	}
	return err
}

type explanation struct {
	Cached bool             `json:"cached"`
	Tables []explainedTable `json:"tables"`
	Reason string           `json:"reason,omitempty"`
	Cure   string           `json:"cure,omitempty"`
}

type explainedTable struct {
	Name      string      `json:"name"`
	Marker    string      `json:"marker"`              // without the namespace
	Rows      []string    `json:"rows,omitempty"`      // none if it depends on all
	Advice    string      `json:"advice,omitempty"`    // what would change that
	Fallbacks []string    `json:"fallbacks,omitempty"` // when it depends on all rows after all
	Wider     []widerRows `json:"wider,omitempty"`     // when it depends on other rows, but not on all

	dependencies []sqldeps.Dependency
}

type widerRows struct {
	When string `json:"when"`
	Rows string `json:"rows"`
}

func explainTable(t *sqldeps.Table, dependencies []sqldeps.Dependency) explainedTable {
	e := explainedTable{Name: t.Name, Marker: t.Marker, Advice: t.Whole, dependencies: dependencies}
	for _, s := range dependencies {
		e.Rows = append(e.Rows, s.Rows)
		for _, f := range s.Fallbacks {
			if f.Rows != "" {
				e.Wider = append(e.Wider, widerRows(f))
			} else if !slices.Contains(e.Fallbacks, f.When) {
				e.Fallbacks = append(e.Fallbacks, f.When)
			}
		}
	}
	return e
}

func (e *explanation) print(w io.Writer) error {
	text := "cached, until the schema changes\n"
	if !e.Cached {
		text = "not cached: " + e.Reason + "\ncure: " + e.Cure + "\n"
	} else if len(e.Tables) > 0 {
		text = "cached, until the schema or one of these changes:\n"
	}
	for _, t := range e.Tables {
		for _, s := range t.dependencies {
			text += "  " + render.Quote(t.Name) + ": " + describeRows(s.Rows) + "\n"
			for _, f := range s.Fallbacks {
				text += "    " + describeRows(f.Rows) + " if " + render.Quote(f.When) + "\n"
			}
		}
		if t.Advice != "" {
			text += "  " + render.Quote(t.Name) + ": any row\n    " + render.Quote(t.Advice) + "\n"
		}
	}
	_, err := io.WriteString(w, text)
	return err
}

func describeRows(condition string) string {
	if condition == "" {
		return "any row"
	}
	return "rows with " + render.Quote(condition)
}
