package postgres

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The installation of the tables for cached queries. A table that cannot be followed as it is, is left out.

// listed is a table that the mapping's tables names.
type listed struct {
	table
	owned, policies, ofExtension bool
	byPattern                    bool
	byIndex                      []uint32 // those of its relations that by_index names
	byName                       bool     // by_index names it without a pattern
}

// candidatesQuery returns the relations of the users that have rows.
const candidatesQuery = `
SELECT c.oid, nspname, relname, pg_table_is_visible(c.oid), relkind = 'v', pg_has_role(relowner, 'USAGE'), relrowsecurity,
	EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE c.oid >= 16384 AND relkind IN ('r', 'p', 'f', 'm', 'v') AND relpersistence <> 't' AND nspname <> 'information_schema' ORDER BY relispartition, 2, 3`

// candidate is a row of candidatesQuery.
type candidate struct {
	OID                                         uint32
	Schema, Name                                string
	Visible, View, Owned, Policies, OfExtension bool
}

func isPattern(entry string) bool { return strings.Contains(entry, "*") }

// matching returns the places of the candidates that an entry of the mapping names.
func matching(entry string, all []candidate) (places []int) {
	schema, name := splitName(entry)
	schemas, names := namePattern(schema), namePattern(name)
	for i, c := range all {
		if names.MatchString(c.Name) && (schema == "" && c.Visible || schemas.MatchString(c.Schema)) && !(isPattern(entry) && (c.View || c.Name == fenceTable)) {
			places = append(places, i)
		}
	}
	return places
}

// namePattern is the schema or the table in an entry of tables. A star stands for any text.
func namePattern(text string) *regexp.Regexp {
	either := regexp.QuoteMeta(text) + "|" + regexp.QuoteMeta(strings.ToLower(text))
	return regexp.MustCompile(`(?s)^(?:` + strings.ReplaceAll(either, `\*`, ".*") + `)$`)
}

// findTables returns the tables that the entries name, each once and with its partitions.
func (d *Database) findTables(ctx context.Context, p *plan, was *publication) (all []*listed, _ error) {
	if !d.HasMarkers() {
		return nil, nil
	}
	rows, _ := p.conn.Query(ctx, candidatesQuery) // rows has the error
	candidates, err := pgx.CollectRows(rows, pgx.RowToStructByPos[candidate])
	if err != nil {
		return nil, err
	}
	chosen := make([]*listed, len(candidates))
	for _, entry := range d.Tables {
		places := matching(entry, candidates)
		if len(places) == 0 && !isPattern(entry) {
			return nil, refuse("the table %s does not exist: check tables in the mapping and the database of --postgres, or write SCHEMA.TABLE", entry)
		} else if len(places) == 0 {
			p.Note("no table matches %s", entry)
		}
		for _, i := range places {
			if c := &candidates[i]; chosen[i] == nil || !isPattern(entry) {
				chosen[i] = &listed{table: table{name: c.Schema + "." + c.Name}, owned: c.Owned, policies: c.Policies, ofExtension: c.OfExtension, byPattern: isPattern(entry)}
			}
		}
	}
	byIndex := make(map[uint32]bool)
	for _, entry := range d.ByIndex {
		places := slices.DeleteFunc(matching(entry, candidates), func(i int) bool { return chosen[i] == nil })
		if len(places) == 0 && !isPattern(entry) {
			return nil, refuse("by_index has %s, which is none of the tables that tables names: correct it, or add it there", entry)
		} else if len(places) == 0 {
			p.Note("no table matches %s in by_index", entry)
		}
		for _, i := range places {
			byIndex[candidates[i].OID] = true
			chosen[i].byName = chosen[i].byName || !isPattern(entry)
		}
	}
	seen := make(map[uint32]bool)
	for i, t := range chosen {
		if t == nil || seen[candidates[i].OID] {
			continue
		}
		known := map[string][2]string{t.name: {candidates[i].Schema, candidates[i].Name}}
		if err := readRelations(ctx, p.conn, []*table{&t.table}, known, was.tables, nil); err != nil {
			return nil, err
		}
		for _, r := range t.relations {
			seen[r.OID] = r.Partition
			if byIndex[r.OID] || byIndex[candidates[i].OID] {
				t.byIndex = append(t.byIndex, r.OID)
			}
		}
		if len(t.relations) > 0 {
			all = append(all, t)
		}
	}
	return all, nil
}

// fenceTable is written all the time, and read by no cached query.
const fenceTable = "leasecache_fence"

// followable returns the tables that are not left out.
func (in *installation) followable(all []*listed, c *catalog) (followed []*listed, _ error) {
	ownsSome := slices.ContainsFunc(all, func(t *listed) bool { return t.owned }) // otherwise the SQL is for an administrator
	for _, t := range all {
		why := in.whyNot(t)
		if why == "" && ownsSome && !t.owned && !slices.ContainsFunc(t.relations, func(r relation) bool { return r.Published }) {
			why = "this role does not own it"
		}
		if why != "" {
			in.Note("%s is left out, so its queries are not cached: %s", t.name, why)
			continue
		}
		followed = append(followed, t)
	}
	if len(followed) == 0 && len(c.tables) == 0 {
		return nil, refuse("nothing was changed, because no table in tables can be followed: %s", strings.Join(in.Notes, "; "))
	}
	in.Note("cached queries follow %d of the %d tables that the mapping names; a table that comes later needs this command again", len(followed), len(all))
	return followed, nil
}

// whyNot returns why a table is left out, or "".
func (in *installation) whyNot(t *listed) string {
	switch {
	case t.policies:
		return "it has row security"
	case t.ofExtension && t.byPattern:
		return "it belongs to an extension; name it without a pattern to follow it"
	}
	for i, r := range t.relations {
		subject := "it"
		if i > 0 {
			subject = "its part " + r.String()
		}
		switch {
		case r.Kind == "v":
			return "it is a view; name its tables instead"
		case !r.hasRows() && r.Kind != "p":
			return subject + " is a materialized view or a foreign table, whose changes are not logged"
		case !r.Logged:
			return subject + " is unlogged"
		}
		if l := in.layouts[r.OID]; l != nil && r.hasRows() {
			published := *l
			published.Publishers = []publisher{{Name: in.name, Changes: true, Generated: true}}
			id := l.current()
			if own, replaced := in.was.formerIdentities().of(l); replaced && published.rejection(own) == "" {
				id = own
			}
			if why := published.rejection(id); why != "" {
				return subject + " would reject UPDATE and DELETE, because " + why + published.cureByUniqueKey()
			}
		}
	}
	return ""
}
