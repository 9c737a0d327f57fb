package mysql

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// catalog is what the database says about the mapping's tables at one time. It is never changed.
type catalog struct {
	tables   map[tableKey]*table // also the parents whose cascades reach them, and the views beside them
	sources  []mapping.Typed
	warnings []string // of the changes that flush
}

// tableName is one as the mapping or the server spells it.
type tableName struct{ schema, name string }

func (n tableName) String() string { return n.schema + "." + n.name }
func (n tableName) sql() string    { return quote(n.schema) + "." + quote(n.name) }

// inMapping is the reverse of parseName.
func (n tableName) inMapping(schema string) string {
	if strings.ContainsAny(n.schema+n.name, ".`") {
		return n.sql()
	}
	return strings.TrimPrefix(n.String(), schema+".")
}

// tableKey ignores case, as some servers do. On the others, two tables that differ only in case invalidate too much.
type tableKey tableName

func (n tableName) key() tableKey {
	return tableKey{strings.ToLower(n.schema), strings.ToLower(n.name)}
}

func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

const quotedName = "`(?:[^`]|``)*`"

func unquote(name string) string {
	if len(name) < 2 || name[0] != '`' {
		return name
	}
	return strings.ReplaceAll(name[1:len(name)-1], "``", "`")
}

var qualifiedName = regexp.MustCompile("(?s)^(?:(" + quotedName + "|[^`.]*)\\.)?(.*)$")

// parseName parses TABLE or DATABASE.TABLE, with or without backticks.
func parseName(text, schema string) tableName {
	parts := qualifiedName.FindStringSubmatch(text)
	return tableName{cmp.Or(unquote(parts[1]), schema), unquote(parts[2])}
}

// table says what a change of its rows invalidates.
type table struct {
	sources  []mapping.Typed
	columns  map[mapping.Column]column
	cascades []cascade
	oldTimes bool // it has a column that matches oldTime, so its rows cannot be read
	// replaces is set for a table of MariaDB with a further unique key. There a REPLACE can be logged as an UPDATE whose minimal image
	// lacks a column that has changed to its default.
	replaces bool
}

// oldTime matches a type with fractions of a second in the format of MariaDB before 10.1.2. The log does not say how long its values are.
var oldTime = regexp.MustCompile(`\(\d\) /\* mariadb-5\.3 \*/`)

// prefixes returns those of all keys that a change of the table may concern.
func (t *table) prefixes() (all []string) {
	for _, s := range t.sources {
		all = append(all, s.Prefixes...)
	}
	for _, c := range t.cascades {
		all = append(all, c.source.Prefixes...)
	}
	return all
}

func (c *catalog) table(name tableName) *table {
	if c.tables[name.key()] == nil {
		c.tables[name.key()] = &table{columns: make(map[mapping.Column]column)}
	}
	return c.tables[name.key()]
}

// readCatalog returns an error if a table cannot be followed.
func (d *Database) readCatalog(ctx context.Context, r *schemaReader) (*catalog, error) {
	c := &catalog{tables: make(map[tableKey]*table)}
	logsCascades, err := r.logsCascades(ctx)
	if err != nil {
		return nil, err
	}
	described := make(map[tableName][]map[string]string)
	for _, s := range d.Sources {
		name := parseName(s.Table, d.Config.DBName)
		if described[name] == nil {
			if described[name], err = r.describe(ctx, name); err != nil {
				return nil, err
			}
		}
		typed, err := c.addSource(s, c.table(name), described[name])
		if err != nil {
			return nil, err
		}
		c.sources = append(c.sources, typed)
		if logsCascades {
			continue
		}
		if err := c.addCascades(ctx, r, name, typed); err != nil {
			return nil, err
		}
	}
	for name, definition := range r.definitions {
		t := c.table(name)
		t.oldTimes = t.oldTimes || oldTime.MatchString(definition)
		t.replaces = t.replaces || r.mariaDB && strings.Contains(definition, "UNIQUE KEY")
	}
	// A loader may read a view, which RENAME TABLE can replace.
	schemas := make(map[string]bool)
	for name := range described {
		schemas[name.schema] = true
	}
	for schema := range schemas {
		views, err := r.show(ctx, "SELECT table_name FROM information_schema.views WHERE table_schema = ?", schema)
		if err != nil {
			return nil, err
		}
		for _, view := range views {
			c.table(tableName{schema, view["table_name"]})
		}
	}
	return c, nil
}

// addSource lets an entry flush if one value of a column may have several keys.
func (c *catalog) addSource(s *mapping.Source, t *table, columns []map[string]string) (mapping.Typed, error) {
	flush := func(why string, args ...any) (mapping.Typed, error) {
		c.warn("%s: each change of %s flushes all these keys, because %s", s.Rule.Key, s.Table, fmt.Sprintf(why, args...))
		t.sources = append(t.sources, mapping.Typed{Source: s.Flushing()})
		return t.sources[len(t.sources)-1], nil
	}
	if !s.Flush && slices.ContainsFunc(columns, func(row map[string]string) bool { return strings.Contains(row["column_type"], "COMPRESSED") }) {
		return flush("the follower cannot read the rows of a table with a COMPRESSED column")
	}
	if !s.Flush && slices.ContainsFunc(columns, func(row map[string]string) bool { return oldTime.MatchString(row["column_type"]) }) {
		return flush("the follower cannot read times in the format of MariaDB 5.3: convert them with `ALTER TABLE %s FORCE`, while mysql56_temporal_format is ON", s.Table)
	}
	typed := mapping.Typed{Source: s}
	for _, wanted := range s.Columns {
		row := findColumn(columns, wanted.Name)
		if row == nil {
			return typed, follow.Refusal{Err: s.ErrNoColumn(wanted)}
		}
		is := columnOf(row, wanted)
		typ, unspelled := is.typ, is.typ == mapping.Caseless && !s.Rule.Normalized
		switch {
		case is.typ == "":
			return typed, refuse("%s: the column %s.%s is %s: use an integer, a text in UTF-8 or Latin-1, a uuid, a date, a time stamp or bytes, as the placeholder's type says, "+
				"or add flush = true to the entry", s.Rule.Key, s.Table, wanted.Name, strings.TrimSpace(row["column_type"]+" "+row["character_set_name"]+" "+strings.ToLower(row["extra"])))
		case unspelled && is.uuidSized && s.NamesKeys():
			typ = mapping.UUIDOrUnknown
			c.warn("%s: %s.%s has the length of a uuid, and a change of a row with any other text there flushes all these keys: %s", s.Rule.Key, s.Table, wanted.Name, cureCollation(row))
		case unspelled:
			return flush("%s has the collation %s, which takes several spellings for one value: %s", wanted.Name, row["collation_name"], cureCollation(row))
		case row["data_type"] == "timestamp" && !s.Rule.Normalized:
			return flush("%s is a timestamp, whose text depends on a session's time zone: "+
				"add normalized = true to the rule if the program's sessions have time_zone = '+00:00'", wanted.Name)
		case is.uuidSized && wanted.TakesAny():
			typ += mapping.OrUUID
		}
		t.columns[wanted], typed.Types = is, append(typed.Types, typ)
	}
	t.sources = append(t.sources, typed)
	return typed, nil
}

// cureCollation returns the advice for a key column whose collation gives a row several spellings. It does not advise a binary
// collation, because the server refuses to change one under a foreign key.
func cureCollation(row map[string]string) string {
	const normalize = "add normalized = true to the rule if the program names each value in lower case"
	if columnOf(row, mapping.Column{Type: "uuid"}).typ == "" {
		return normalize
	}
	return "if it holds uuids, say so in its placeholder, as in {id:uuid}; otherwise " + normalize
}

func (c *catalog) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.warnings, text) {
		c.warnings = append(c.warnings, text)
	}
}
