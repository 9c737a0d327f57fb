package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// A published table rejects UPDATE and DELETE unless it has a replica identity, and each of its publications sends all columns of
// that, and filters by no other. This file has PostgreSQL's rules for it. They are repeated here because only a write makes the server apply them,
// and a follower has no right to write.

// identity is a replica identity.
type identity struct {
	kind  string // relreplident
	index string // if it is USING INDEX; empty if that was dropped
}

var byPrimaryKey, byAllColumns = identity{kind: "d"}, identity{kind: "f"}

func byIndex(name string) identity { return identity{"i", name} }

// layout is what decides whether a table accepts writes. It is a row of layoutQuery.
type layout struct {
	OID             uint32
	Schema, Name    string
	Identity        string
	Indexes         []index // those that can be an identity
	Stored, Virtual []string
	Publishers      []publisher
}

type index struct {
	Name              string
	Columns           []string
	Primary, Identity bool
	OfParent          bool // it is a partition of the parent's identity
}

// publisher is a publication that has a table.
type publisher struct {
	Name      string
	Changes   bool     // it publishes UPDATE or DELETE
	Generated bool     // it sends stored generated columns, or need not, as before PostgreSQL 18
	Columns   []string // if it lists some
	Filtered  []string // the columns of its row filter
	Member    string   // the table itself or an ancestor, for SQL; empty if it has all tables, or a whole schema
}

// layoutQuery waits for no lock on a table, unlike the view pg_publication_tables.
const layoutQuery = `
SELECT c.oid, (SELECT nspname FROM pg_namespace WHERE oid = relnamespace), relname, relreplident::text,
	(SELECT json_agg(json_build_object('Name', (SELECT relname FROM pg_class WHERE oid = indexrelid), 'Columns', names,
			'Primary', indisprimary, 'Identity', indisreplident,
			'OfParent', EXISTS (SELECT FROM pg_partition_ancestors(indexrelid) a
				WHERE relid <> i.indexrelid AND (SELECT indisreplident FROM pg_index WHERE indexrelid = relid))))
		FROM pg_index i, LATERAL (SELECT array_agg(attname) AS names, bool_and(attnotnull) AS required
			FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY((indkey::int2[])[:indnkeyatts - 1])) k
		WHERE indrelid = c.oid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL AND required),
	generated.stored, generated.virtual,
	(SELECT json_agg(json_build_object('Name', pubname, 'Changes', pubupdate OR pubdelete,
			'Generated', coalesce(to_jsonb(p)->>'pubgencols', 's') = 's',
			'Columns', (SELECT array_agg(attname) FROM pg_attribute
				WHERE attrelid = prrelid AND (prrelid = c.oid OR pubviaroot) AND attnum = ANY({listed columns})),
			'Filtered', (SELECT array_agg(attname) FROM pg_attribute
				WHERE attrelid = prrelid AND (prrelid = c.oid OR pubviaroot) AND strpos({row filter}, ':varattno ' || attnum || ' ') > 0),
			'Member', (SELECT format('%s.%I', relnamespace::regnamespace, relname) FROM pg_class WHERE oid = prrelid)) ORDER BY pubname)
		FROM pg_publication p LEFT JOIN LATERAL (
			SELECT * FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = ANY(line) ORDER BY prrelid = c.oid DESC LIMIT 1) r ON true
		WHERE puballtables OR prrelid IS NOT NULL OR {has its schema})
FROM unnest($1::oid[]) wanted, LATERAL (SELECT * FROM pg_class WHERE oid = wanted OFFSET 0) c,
	LATERAL (SELECT c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid)) AS line OFFSET 0) ancestors,
	LATERAL (SELECT array_agg(attname::text) FILTER (WHERE attgenerated = 's') AS stored,
			array_agg(attname::text) FILTER (WHERE attgenerated = 'v') AS virtual
		FROM pg_attribute WHERE attrelid = c.oid AND NOT attisdropped) generated`

// readLayouts reads the replica identities and publications of some tables. It leaves out tables that do not exist.
func readLayouts(ctx context.Context, conn *pgx.Conn, oids []uint32) ([]*layout, error) {
	listed, filter, bySchema := "NULL::int2[]", "NULL", "false"
	if majorVersion(conn) >= 15 {
		listed, filter = "prattrs::int2[]", "prqual::text"
		bySchema = "EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid IN (SELECT relnamespace FROM pg_class WHERE oid = ANY(line)))"
	}
	query := strings.NewReplacer("{listed columns}", listed, "{row filter}", filter, "{has its schema}", bySchema).Replace(layoutQuery)
	rows, _ := conn.Query(ctx, query, oids) // rows has the error
	return pgx.CollectRows(rows, pgx.RowToAddrOfStructByPos[layout])
}

func (t *layout) String() string { return t.Schema + "." + t.Name }
func (t *layout) sql() string    { return pgx.Identifier{t.Schema, t.Name}.Sanitize() }

func (t *layout) findIndex(is func(index) bool) index {
	if i := slices.IndexFunc(t.Indexes, is); i >= 0 {
		return t.Indexes[i]
	}
	return index{}
}

func (t *layout) current() identity {
	if t.Identity == "i" {
		return byIndex(t.findIndex(func(x index) bool { return x.Identity }).Name)
	}
	return identity{kind: t.Identity}
}

// key returns the columns of an identity other than FULL; nil if the table lacks its index.
func (t *layout) key(id identity) []string {
	return t.findIndex(func(x index) bool { return id == byPrimaryKey && x.Primary || id == byIndex(x.Name) }).Columns
}

// logs reports whether the log has the old values of some columns under an identity.
func (t *layout) logs(id identity, columns []string) bool {
	return id == byAllColumns || containsAll(t.key(id), columns)
}

func containsAll(list, some []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(list, s) })
}

// publisher returns the publication of a name, if it has the table.
func (t *layout) publisher(name string) *publisher {
	if i := slices.IndexFunc(t.Publishers, func(p publisher) bool { return p.Name == name }); i >= 0 {
		return &t.Publishers[i]
	}
	return nil
}

// rejection returns why the table rejects UPDATE and DELETE under an identity, or "".
func (t *layout) rejection(id identity) string {
	key, full := t.key(id), id == byAllColumns
	stored := slices.IndexFunc(t.Stored, func(column string) bool { return full || slices.Contains(key, column) })
	for _, p := range t.Publishers {
		switch {
		case !p.Changes:
		case !full && key == nil:
			return "it has no primary key or other replica identity"
		case p.Columns != nil && (full || !containsAll(p.Columns, key)):
			return "the publication " + p.Name + " has a list of columns, which does not cover its replica identity"
		case !full && !containsAll(key, p.Filtered):
			return "the publication " + p.Name + " filters rows by a column outside of its replica identity"
		case full && len(t.Virtual) > 0:
			return "REPLICA IDENTITY FULL includes the virtual generated column " + t.Virtual[0] + ", which no publication can send"
		case stored >= 0 && !p.Generated && p.Columns == nil:
			return "its replica identity includes the generated column " + t.Stored[stored] + ", which the publication " + p.Name + " does not send"
		}
	}
	return ""
}

// choices returns the identities to try, in order: the given ones, and then the others from the one that logs least.
func (t *layout) choices(first ...identity) []identity {
	return append(first, byPrimaryKey, byIndex(t.findIndex(func(x index) bool { return x.OfParent }).Name), byAllColumns)
}

// writable returns the first of some identities under which the table accepts writes, and logs the old values of the columns.
func (t *layout) writable(choices []identity, columns ...string) (identity, bool) {
	for _, id := range choices {
		if t.rejection(id) == "" && t.logs(id, columns) {
			return id, true
		}
	}
	return identity{}, false
}

// alter returns the statement that sets an identity.
func (t *layout) alter(id identity) string {
	words := "USING INDEX " + pgx.Identifier{id.index}.Sanitize()
	switch id {
	case byPrimaryKey:
		words = "DEFAULT"
	case byAllColumns:
		words = "FULL"
	}
	return fmt.Sprintf("ALTER TABLE %s REPLICA IDENTITY %s", t.sql(), words)
}

// cureByUniqueKey returns advice for a table that rejects writes, or "" if none of its unique keys would change that.
func (t *layout) cureByUniqueKey() string {
	for _, x := range t.Indexes {
		if id := byIndex(x.Name); t.rejection(id) == "" {
			return ". To follow it, run `" + t.alter(id) + "`, and then this command again"
		}
	}
	return ""
}
