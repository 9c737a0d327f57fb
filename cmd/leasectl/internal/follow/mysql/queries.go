package mysql

import (
	"cmp"
	"context"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// noteMissingTables warns of each table that the query of a rule reads, and that its from lacks.
func (d *Database) noteMissingTables(ctx context.Context, c *conn, p *follow.Plan) error {
	checked := false
	for i, s := range d.Sources {
		if !s.Rule.HasQuery() || s.Rule.Trust || i > 0 && d.Sources[i-1].Rule == s.Rule {
			continue
		}
		checked = true
		if err := d.noteMissingOf(ctx, c, p, s.Rule); err != nil {
			return err
		}
	}
	if checked {
		p.Note("on this database, only the tables in from are compared with the query: check that each entry names the columns that the query compares")
	}
	return nil
}

func (d *Database) noteMissingOf(ctx context.Context, c *conn, p *follow.Plan, rule *mapping.Rule) error {
	done := make(map[tableKey]bool)
	for _, s := range d.Sources {
		if s.Rule == rule {
			done[parseName(s.Table, d.Config.DBName).key()] = true
		}
	}
	for names := tablesOf(rule.Query, d.Config.DBName); len(names) > 0; names = names[1:] {
		name := names[0]
		if done[name.key()] {
			continue
		}
		done[name.key()] = true
		tables, tablesErr := c.show(ctx, "SELECT 1 FROM information_schema.tables"+whereTable, name.schema, name.name)
		views, viewsErr := c.show(ctx, "SELECT view_definition FROM information_schema.views"+whereTable, name.schema, name.name)
		switch err := cmp.Or(tablesErr, viewsErr); {
		case err != nil:
			return err
		case len(tables) == 0: // such as a name from WITH
		case len(views) == 0:
			p.Note("%s: the query reads %s, which from lacks, so its changes leave these keys old: add { table = %q, flush = true }, "+
				"or an entry that names the keys", rule.Key, name, name.inMapping(d.Config.DBName))
		case views[0]["view_definition"] == "":
			p.Note("%s: the query reads the view %s, whose definition this user may not see: check that from has its tables", rule.Key, name)
		default:
			names = append(names, tablesOf(views[0]["view_definition"], name.schema)...)
		}
	}
	return nil
}

// tablesOf returns the names in the FROM clauses of a query. It is only for warnings, so it need not be exact.
func tablesOf(query, schema string) (names []tableName) {
	inFrom, expected := []bool{false}, false // inFrom has an entry for each open parenthesis
	for _, t := range tokenize(query, schema) {
		top := len(inFrom) - 1
		switch {
		case t.is("("):
			inFrom = append(inFrom, expected)
		case t.is(")") && top > 0:
			inFrom, expected = inFrom[:top], false
		case t.is("FROM", "JOIN"), t.is(",", "STRAIGHT_JOIN") && inFrom[top]:
			inFrom[top], expected = true, true
		case t.is("SELECT", "WITH", "WHERE", "GROUP", "ORDER", "LIMIT", "WINDOW"):
			inFrom[top], expected = false, false
		case expected:
			names, expected = append(names, t.name), false
		}
	}
	return names
}
