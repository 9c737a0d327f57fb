package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// An entry of from is exact if the query reads only rows whose columns equal the key's placeholders: then no other row can change the key's value.
// Package sqldeps says which rows the query reads.

// ruleQuery is what the query of a rule reads.
type ruleQuery struct {
	*sqldeps.Reading
	rule         *mapping.Rule
	placeholders map[int]string    // by the number of their parameter
	tables       map[uint32]string // the name for from of each relation; a partition has that of its root
}

func readQuery(ctx context.Context, conn *pgx.Conn, rule *mapping.Rule) (_ *ruleQuery, err error) {
	q, tx := &ruleQuery{rule: rule, placeholders: make(map[int]string), tables: make(map[uint32]string)}, sqlSession{conn}
	text := rule.SQL(func(name string) string {
		q.placeholders[len(q.placeholders)+1] = name
		return fmt.Sprint("$", len(q.placeholders))
	})
	if err := tx.Exec(ctx, "BEGIN READ ONLY"); err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, tx.Exec(ctx, "ROLLBACK")) }()
	if q.Reading, err = sqldeps.Read(ctx, tx, text); err != nil {
		if unprepared, ok := errors.AsType[*sqldeps.Unprepared](err); ok {
			err = refuse("the query fails: %w", unprepared.Server)
		}
		return nil, err
	}
	var oids []uint32
	for _, r := range q.Relations {
		oids = append(oids, r.OID)
	}
	const topmost = `WITH RECURSIVE up AS (SELECT oid, oid AS top, 0 AS depth FROM unnest($1::oid[]) oid
			UNION ALL SELECT oid, inhparent, depth + 1 FROM up JOIN pg_inherits ON inhrelid = top
			WHERE inhparent = ANY ($1::oid[]) OR pg_partition_root(top) IS NOT NULL)
		SELECT DISTINCT ON (oid) oid, top::regclass::text FROM up ORDER BY oid, depth DESC`
	var oid uint32
	var name string
	return q, tx.Query(ctx, topmost, []any{oids}, []any{&oid, &name}, func() { q.tables[oid] = name })
}

// names reports whether each row of a selection gives an entry the key of the query.
func (q *ruleQuery) names(s *mapping.Source, rows sqldeps.Selection) bool {
	for i, placeholder := range q.rule.Placeholders() {
		if !slices.ContainsFunc(rows, func(b sqldeps.Binding) bool {
			return q.placeholders[b.Parameter] == placeholder.Name && b.Column.Name == s.Columns[i].Name
		}) {
			return false
		}
	}
	return true
}

// exactEntries returns the entries that a table needs, under a name. If none is exact, it returns one that flushes, and the placeholder to blame.
func (q *ruleQuery) exactEntries(table, name string) (entries []string, unbound string) {
	for _, r := range q.Relations {
		for _, rows := range r.Selections {
			if q.tables[r.OID] != table {
				break
			}
			entry := fmt.Sprintf("{ table = %q", name)
			for _, placeholder := range q.rule.Placeholders() {
				column := q.columnOf(placeholder, rows)
				if column == "" {
					return []string{fmt.Sprintf("{ table = %q, flush = true }", name)}, placeholder.Name
				} else if column != placeholder.Name {
					entry += fmt.Sprintf(", %s = %q", placeholder.Name, column)
				}
			}
			entries = append(entries, entry+" }")
		}
	}
	if entries == nil { // the plan does without it
		entries = []string{fmt.Sprintf("{ table = %q, flush = true }", name)}
	}
	return distinct(entries), ""
}

// columnOf returns a column that equals a placeholder and can spell it, or "".
func (q *ruleQuery) columnOf(placeholder mapping.Column, rows sqldeps.Selection) string {
	for _, b := range rows {
		typ := b.Column.Type
		if b.Column.Enum {
			typ = "text"
		}
		if q.placeholders[b.Parameter] == placeholder.Name && slices.Contains(placeholder.Fits(), typ) {
			return b.Column.Name
		}
	}
	return ""
}

// checkRules returns the entries that must flush their rule, by their String.
func (d *Database) checkRules(ctx context.Context, p *plan, c *catalog) (flushing []string, _ error) {
	for i, s := range d.Sources {
		switch rule := s.Rule; {
		case rule.Query == "" || rule.Trust || i > 0 && d.Sources[i-1].Rule == rule:
		case !rule.HasQuery(): // only possible with Ignore
			p.Note("%s: from is not compared with the query, because that does not begin with SELECT or WITH, or has a semicolon: "+
				"rewrite it, or add trust = true to the rule", rule.Key)
		default:
			more, err := d.checkRule(ctx, p, c, rule)
			if rule.Ignore && errors.As(err, new(follow.Refusal)) { // 0.4.0 did not look at its query
				p.Note("%s: %v", rule.Key, err)
			} else if err != nil {
				return nil, fmt.Errorf("%s: %w", rule.Key, err)
			}
			flushing = append(flushing, more...)
		}
	}
	return distinct(flushing), nil
}

func (d *Database) checkRule(ctx context.Context, p *plan, c *catalog, rule *mapping.Rule) (flushing []string, lacking error) {
	q, err := readQuery(ctx, p.conn, rule)
	if err != nil {
		return nil, err
	}
	flush := func(entries []*mapping.Source, why, cure string) {
		if !slices.Contains(flushing, entries[0].String()) {
			p.Note("%s: each change of %s flushes all these keys, because %s: %s", rule.Key, entries[0].Table, why, cure)
		}
		for _, s := range entries {
			flushing = append(flushing, s.String())
		}
	}
	seen := make(map[*mapping.Source]bool)
	for _, r := range q.Relations {
		entries := c.entriesOf(r.OID, rule)
		if len(entries) == 0 {
			exact, _ := q.exactEntries(q.tables[r.OID], q.tables[r.OID])
			lacking = cmp.Or(lacking, refuse("the query reads %s, whose changes would be missed: add %s to from", q.tables[r.OID], strings.Join(exact, ", ")))
			continue
		}
		for _, s := range entries {
			seen[s] = true
		}
		if slices.ContainsFunc(r.Selections, func(rows sqldeps.Selection) bool {
			return !slices.ContainsFunc(entries, func(s *mapping.Source) bool { return !s.NamesKeys() || q.names(s, rows) })
		}) {
			why, cure := q.whyInexact(q.tables[r.OID], entries[0].Table)
			flush(entries, why, cure)
		}
	}
	for _, name := range q.Sequences {
		p.Note("%s: the query reads the sequence %s, whose changes are missed: read that outside the cache", rule.Key, name)
	}
	if len(q.Hidden) == 0 {
		return flushing, lacking
	}
	hidden := strings.Join(q.Hidden, " and ")
	p.Note("%s: the query uses %s, whose tables cannot be seen, so their changes may be missed: "+
		"add each of them to from with flush = true, and then trust = true to the rule", rule.Key, hidden)
	for _, s := range d.Sources {
		if s.Rule == rule && !seen[s] && s.NamesKeys() && len(s.Columns) > 0 {
			flush([]*mapping.Source{s}, "it is not known which of its rows "+hidden+" reads", cureFlush)
		}
	}
	return flushing, lacking
}

const cureFlush = "write flush = true in its entry to accept that, or trust = true in the rule if its rows do name all keys that they concern"

func (q *ruleQuery) whyInexact(table, name string) (why, cure string) {
	switch exact, unbound := q.exactEntries(table, name); {
	case q.NoPlan != "":
		return "the query cannot be checked (" + q.NoPlan + ")", cureFlush
	case slices.ContainsFunc(q.Relations, func(r sqldeps.Relation) bool { return r.Bare && q.tables[r.OID] == table }):
		return "it has no partition yet, so the query cannot be checked", "repeat the command when it has one"
	case unbound != "":
		return "the query reads rows of it without requiring that a column equals {" + unbound + "}", cureFlush
	default:
		return "its entry names other columns than the query compares", "write " + strings.Join(exact, ", ") + " instead"
	}
}

// entriesOf returns those of a rule for a table or partition.
func (c *catalog) entriesOf(oid uint32, rule *mapping.Rule) (all []*mapping.Source) {
	for _, s := range c.sources[oid] {
		if s.Rule == rule {
			all = append(all, s.Source)
		}
	}
	return all
}
