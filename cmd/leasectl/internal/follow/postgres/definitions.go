package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// The log lacks a change of a view, a function or a policy, so the follower compares those that the queries of its rules use:
//
//	1: R fills a key through a view. 2: a migration replaces the view. 3: no row changes, so the value stays.

// definitions has the version of all that each rule's query uses.
type definitions map[*mapping.Rule]string

// definitionsQuery takes the queries and a search path. PostgreSQL records what views and policies use, but not what the text of a
// query or a function does. So each word there counts as a name, in the schemas of the path and those that the text mentions.
// Objects below the OID 16384 are built in.
const definitionsQuery = `WITH RECURSIVE used(rule, class, id) AS (
		SELECT generate_subscripts($1::text[], 1), 0::oid, 0::oid
	UNION
		SELECT rule, next.class, next.id FROM used,
		LATERAL (SELECT CASE WHEN class = 0 THEN ($1::text[])[rule] WHEN class = 'pg_proc'::regclass
			THEN (SELECT concat(prosrc, ' ', proconfig) FROM pg_proc WHERE oid = id) END OFFSET 0) source(body),
		LATERAL (SELECT (regexp_split_to_array(body || ' ' || lower(body), '[\s!-#%-/:-@[-^\x60{-~]+')
			|| ARRAY(SELECT (regexp_matches(body, '"([^"]+)"', 'g'))[1]))::name[] OFFSET 0) text(words),
		LATERAL (SELECT ARRAY(SELECT oid FROM pg_namespace WHERE nspname = ANY ($2::name[] || words)) OFFSET 0) path(schemas),
		LATERAL (SELECT tableoid, oid FROM pg_class WHERE relname = ANY (words) AND relnamespace = ANY (schemas)
			UNION ALL SELECT tableoid, oid FROM pg_proc WHERE proname = ANY (words) AND pronamespace = ANY (schemas)
			UNION ALL SELECT tableoid, oid FROM pg_rewrite WHERE class = 'pg_class'::regclass AND ev_class = id AND ev_type = '1'
			UNION ALL SELECT tableoid, oid FROM pg_policy WHERE class = 'pg_class'::regclass AND polrelid = id AND polcmd IN ('r', '*')
			UNION ALL SELECT refclassid, refobjid FROM pg_depend WHERE classid = class AND objid = id AND class <> 'pg_class'::regclass
				AND refclassid IN ('pg_class'::regclass, 'pg_proc'::regclass, 'pg_operator'::regclass)) next(class, id)
		WHERE next.id >= 16384)
	SELECT coalesce(string_agg(id || ':' || version, ' ' ORDER BY class, id), '')
	FROM used, LATERAL (SELECT CASE class
		WHEN 'pg_rewrite'::regclass THEN (SELECT xmin::text FROM pg_rewrite WHERE oid = id)
		WHEN 'pg_proc'::regclass THEN (SELECT xmin::text FROM pg_proc WHERE oid = id)
		WHEN 'pg_policy'::regclass THEN (SELECT xmin::text FROM pg_policy WHERE oid = id)
		WHEN 'pg_class'::regclass THEN (SELECT concat(relrowsecurity, relforcerowsecurity, reloptions) FROM pg_class
			WHERE oid = id AND (relrowsecurity OR relkind = 'v')) END) object(version)
	GROUP BY rule ORDER BY rule`

// rulesWithQueries returns those that have entries.
func (d *Database) rulesWithQueries() (rules []*mapping.Rule) {
	for _, s := range d.Sources {
		if s.Rule.Query != "" {
			rules = append(rules, s.Rule)
		}
	}
	return slices.Compact(rules)
}

// readDefinitions looks for names as the installing role did, and beside the followed tables.
func (d *Database) readDefinitions(ctx context.Context, conn *pgx.Conn, c *catalog) (definitions, error) {
	rules := d.rulesWithQueries()
	if len(rules) == 0 {
		return nil, nil
	}
	var queries []string
	for _, rule := range rules {
		queries = append(queries, rule.SQL(func(string) string { return "" }))
	}
	path := c.publication.searchPath()
	for _, t := range c.tables {
		if len(t.relations) > 0 {
			path = append(path, t.relations[0].Schema)
		}
	}
	rows, _ := conn.Query(ctx, definitionsQuery, queries, distinct(path)) // CollectRows returns the error
	versions, err := pgx.CollectRows(rows, pgx.RowTo[string])
	all := make(definitions)
	for i, version := range versions {
		all[rules[i]] = version
	}
	return all, err
}

// inspectDefinitions flushes the rules whose queries may have got another meaning.
func (s *session) inspectDefinitions(ctx context.Context, b *follow.Beat, c *catalog) error {
	now, err := s.readDefinitions(ctx, s.heart, c)
	if err != nil {
		return err
	}
	same := func(source *mapping.Source) bool { return now[source.Rule] == s.definitions[source.Rule] }
	b.Flush("a view, function or policy has changed", follow.PrefixesOf(slices.DeleteFunc(slices.Clone(s.Sources), same)))
	s.definitions = now
	return nil
}
