package postgres

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// catalog is what the database says about the mapping's tables at one time. It is never changed.
type catalog struct {
	publication  publication
	tables       []*table
	sources      map[uint32][]mapping.Typed // by the oid of each table and partition
	loggedAsNull map[uint32][]string        // likewise

	// Only for cached queries.
	catalogVersion
	lineage
}

type publication struct {
	exists      bool
	allChanges  bool     // it sends all kinds of changes, under the name of their partition
	generated   bool     // it sends stored generated columns, or need not, as before PostgreSQL 18
	tables      []uint32 // oids
	filtered    []uint32 // those of them with a row filter or a list of columns
	version     string   // changes with its options
	memberships []uint32 // the oids of its rows for the tables. A table that is added again gets a new one
	comment     string
}

// complete reports whether the publication sends all changes of its tables.
func (p *publication) complete() bool { return p.allChanges && len(p.filtered) == 0 }

// grewSince reports whether the publication may send changes now that it did not send before.
func (p *publication) grewSince(old *publication) bool {
	return p.version != old.version || slices.ContainsFunc(p.memberships, func(oid uint32) bool {
		_, had := slices.BinarySearch(old.memberships, oid)
		return !had
	})
}

// table is a table of the mapping.
type table struct {
	name      string // as in the mapping
	sources   []*mapping.Source
	relations []relation // itself, and then its partitions; none if it does not exist
}

// relation is a row of relationsQuery.
type relation struct {
	OID          uint32
	Schema, Name string
	Kind         string
	Logged       bool
	Partition    bool
	Published    bool
	Types        map[string]string // of the columns that the mapping names; not for partitions
	LoggedAsNull []string          // those of them whose old value the server may send as NULL
	Version      string            // changes with DDL and TRUNCATE, but not with VACUUM and ANALYZE
}

func (r *relation) String() string { return r.Schema + "." + r.Name }
func (r *relation) sql() string    { return pgx.Identifier{r.Schema, r.Name}.Sanitize() }
func (r *relation) hasRows() bool  { return r.Kind == "r" }

// These queries read only the catalog, so they need no right on the tables, and wait for no lock on them.
const (
	// Row filters and column lists came with PostgreSQL 15.
	publicationQuery = `
SELECT pubinsert AND pubupdate AND pubdelete AND pubtruncate AND NOT pubviaroot, coalesce(to_jsonb(p)->>'pubgencols', 's') = 's',
	tables, filtered, concat(p.oid, ' ', p.xmin), memberships, coalesce(obj_description(p.oid, 'pg_publication'), '')
FROM pg_publication p, LATERAL (
	SELECT array_agg(prrelid ORDER BY prrelid) AS tables, array_agg(r.oid ORDER BY r.oid) AS memberships,
		array_agg(prrelid) FILTER (WHERE coalesce(to_jsonb(r)->>'prqual', to_jsonb(r)->>'prattrs') IS NOT NULL) AS filtered
	FROM pg_publication_rel r WHERE prpubid = p.oid) members
WHERE pubname = $1`

	// $1 is the schema or empty, $2 the table, $3 the published oids, $4 the mapping's columns. OFFSET 0 makes the planner
	// look up single rows; for a join it would read the whole catalog, for each table in each heartbeat.
	relationsQuery = `
WITH RECURSIVE tree AS (
	(SELECT c.oid, 0 AS depth, c.oid = ANY($3) AS published, '' AS link, relhassubclass AS parent
	FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relname IN ($2::name, lower($2)::name)
		AND (nspname IN ($1::name, lower($1)::name) OR $1 = '' AND (pg_table_is_visible(c.oid) OR c.oid = ANY($3)
			OR relkind = 'p' AND EXISTS (SELECT FROM unnest($3) member, pg_partition_ancestors(member) WHERE relid = c.oid OFFSET 0)))
	ORDER BY relname = $2 DESC, nspname = $1 DESC, pg_table_is_visible(c.oid) DESC, c.oid LIMIT 1)
	UNION ALL
	SELECT c.oid, depth + 1, c.oid = ANY($3) OR published AND relispartition, i.xmin::text, relhassubclass
	FROM tree, LATERAL (SELECT xmin, * FROM pg_inherits WHERE parent AND inhparent = tree.oid OFFSET 0) i,
		LATERAL (SELECT * FROM pg_class WHERE oid = inhrelid OFFSET 0) c)
SELECT c.oid, (SELECT nspname FROM pg_namespace WHERE oid = relnamespace), c.relname,
	c.relkind::text, c.relpersistence = 'p', c.relispartition, coalesce(published, false),
	(SELECT json_object_agg(attname, CASE
			WHEN attgenerated <> '' THEN 'generated'
			WHEN NOT (SELECT collisdeterministic FROM pg_collation WHERE oid = attcollation) THEN 'text with a nondeterministic collation'
			ELSE (SELECT CASE WHEN typtype = 'e' THEN 'text' WHEN typname = 'citext' THEN 'citext' ELSE format_type(oid, NULL) END
				FROM pg_type WHERE oid = (SELECT coalesce(nullif(typbasetype, 0), oid) FROM pg_type WHERE oid = atttypid)) END)
		FROM pg_attribute WHERE depth = 0 AND attrelid = c.oid AND attnum > 0 AND attname = ANY($4)),
	ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attname = ANY($4) AND ` + sqldeps.LoggedAsNull + `),
	concat_ws(' ', c.oid, c.xmin, c.relfilenode, link, (
		SELECT string_agg(concat(a.xmin, ARRAY(
			SELECT e.xmin FROM pg_type t JOIN pg_enum e ON enumtypid IN (t.oid, typelem, typbasetype)
			WHERE atttypid >= 16384 AND t.oid = atttypid ORDER BY e.oid)), ' ' ORDER BY attnum)
		FROM pg_attribute a WHERE depth = 0 AND attrelid = c.oid AND attnum > 0))
FROM tree, LATERAL (SELECT xmin, * FROM pg_class WHERE oid = tree.oid OFFSET 0) c
ORDER BY depth, c.oid`
)

func (d *Database) readPublication(ctx context.Context, conn *pgx.Conn) (p publication, err error) {
	err = conn.QueryRow(ctx, publicationQuery, d.Publication()).Scan(&p.allChanges, &p.generated, &p.tables, &p.filtered, &p.version, &p.memberships, &p.comment)
	p.exists = err == nil
	if errors.Is(err, pgx.ErrNoRows) {
		err = nil
	}
	return p, err
}

// readCatalog finds the mapping's tables as they are installed. names returns the schema and name for those that are not to be looked up in the
// search path.
func (d *Database) readCatalog(ctx context.Context, conn *pgx.Conn, names func(*publication) map[string][2]string) (*catalog, error) {
	if err := checkSettings(ctx, conn); err != nil {
		return nil, err
	}
	p, err := d.readPublication(ctx, conn)
	if err != nil {
		return nil, err
	}
	return newCatalog(ctx, conn, p, d.Installed(p.flushing()), names(&p))
}

func newCatalog(ctx context.Context, conn *pgx.Conn, p publication, sources []*mapping.Source, names map[string][2]string) (*catalog, error) {
	c := &catalog{publication: p, sources: make(map[uint32][]mapping.Typed), loggedAsNull: make(map[uint32][]string)}
	var columns []string
	for _, s := range sources {
		i := slices.IndexFunc(c.tables, func(t *table) bool { return t.name == s.Table })
		if i < 0 {
			i, c.tables = len(c.tables), append(c.tables, &table{name: s.Table})
		}
		c.tables[i].sources = append(c.tables[i].sources, s)
		for _, column := range s.Columns {
			columns = append(columns, column.Name)
		}
	}
	err := readRelations(ctx, conn, c.tables, names, p.tables, columns)
	for _, t := range c.tables {
		for _, r := range t.relations {
			c.sources[r.OID] = append(c.sources[r.OID], t.typed()...)
			c.loggedAsNull[r.OID] = r.LoggedAsNull
		}
	}
	return c, err
}

// readRelations finds tables with their partitions, and the types of some columns. known has the schema and name of those that need no search.
func readRelations(ctx context.Context, conn *pgx.Conn, tables []*table, known map[string][2]string, published []uint32, columns []string) error {
	var queries pgx.Batch
	for _, t := range tables {
		schema, name := splitName(t.name)
		if is, ok := known[t.name]; ok {
			schema, name = is[0], is[1]
		}
		queries.Queue(relationsQuery, schema, name, published, columns).Query(func(rows pgx.Rows) (err error) {
			t.relations, err = pgx.CollectRows(rows, pgx.RowToStructByPos[relation])
			return err
		})
	}
	return conn.SendBatch(ctx, &queries).Close()
}

var qualifiedName = regexp.MustCompile(`(?s)^(?:("(?:[^"]|"")*"|[^".]*)\.)?(.*)$`)

// splitName parses TABLE or SCHEMA.TABLE, with or without the quotes of SQL.
func splitName(text string) (schema, name string) {
	parts := qualifiedName.FindStringSubmatch(text)
	for i, part := range parts {
		if len(part) > 1 && part[0] == '"' && part[len(part)-1] == '"' {
			parts[i] = strings.ReplaceAll(part[1:len(part)-1], `""`, `"`)
		}
	}
	return parts[1], parts[2]
}

// changedSince returns the prefixes whose tables have changed in a way that the log may not show.
func (c *catalog) changedSince(old *catalog) []string {
	var changed []*mapping.Source
	for i, t := range c.tables {
		if !slices.EqualFunc(t.relations, old.tables[i].relations, func(a, b relation) bool { return a.Version == b.Version }) {
			changed = append(changed, t.sources...)
		}
	}
	return follow.PrefixesOf(changed)
}

// typed returns the sources of a table that exists, with the types of their columns.
func (t *table) typed() (all []mapping.Typed) {
	for _, s := range t.sources {
		typed := mapping.Typed{Source: s}
		for _, c := range s.Columns {
			typed.Types = append(typed.Types, t.relations[0].Types[c.Name])
		}
		all = append(all, typed)
	}
	return all
}

// check returns an error if the table cannot be followed.
func (t *table) check() error {
	if len(t.relations) == 0 {
		return refuse("the table %s does not exist: check the mapping and the database of --postgres, or write SCHEMA.TABLE", t.name)
	}
	for _, r := range t.relations {
		switch {
		case !r.hasRows() && r.Kind != "p":
			return refuse("%s is a view, a foreign table or the like, whose changes are not logged: name ordinary tables in from", &r)
		case !r.Logged:
			return refuse("%s is unlogged: run `ALTER TABLE %s SET LOGGED`", &r, r.sql())
		}
	}
	for _, s := range t.sources {
		for _, c := range s.Columns {
			switch is, fit := t.relations[0].Types[c.Name], c.Fits(); {
			case is == "":
				return follow.Refusal{Err: s.ErrNoColumn(c)}
			case !slices.Contains(fit, is):
				return refuse("%s: the column %s.%s is %s: use an ordinary column of one of the types %s, or add flush = true to the entry", s.Rule.Key, t.name, c.Name, is, strings.Join(fit, ", "))
			}
		}
	}
	return nil
}

// columnsOf returns the columns of a table or partition that its keys are made of.
func (c *catalog) columnsOf(oid uint32) (names []string) {
	for _, s := range c.sources[oid] {
		for _, column := range s.Columns {
			names = append(names, column.Name)
		}
	}
	return names
}

// checkInstalled returns an error if the stream would miss changes.
func (c *catalog) checkInstalled() error {
	complete := c.publication.complete()
	if c.markers != nil && (!complete || !c.publication.hasMarkers()) {
		return refuse("the publication is missing, or was not installed for tables: run `leasectl follow install` with this mapping and database")
	}
	for _, t := range c.tables {
		if err := t.check(); err != nil {
			return err
		}
		for _, r := range t.relations {
			if r.hasRows() && !r.Published || !complete {
				return refuse("the publication is missing, or lacks changes of %s: run `leasectl follow install` with this mapping and database", &r)
			}
		}
	}
	return nil
}
