package sqldeps

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
)

// Reading is what the query of a rule reads. Unlike Derive, Read refuses nothing, and asks for no index: a rule names its keys itself.
type Reading struct {
	Relations []Relation // without views and catalogs
	Hidden    []string   // the functions and policies that may read others
	Sequences []string   // their changes are not logged
	NoPlan    string     // why nothing is known of the rows, if that is so
}

// Relation is a table, a partition or the like.
type Relation struct {
	OID uint32
	// Selections has each row that the query reads in at least one. An empty selection has all rows.
	Selections []Selection
	Bare       bool // it is partitioned, and has no partition yet, so no plan shows which rows will be read
}

// Selection stands for the rows in which each of some columns equals a parameter.
type Selection []Binding

// Binding is one of these. The parameter has the column's type, or is its text.
type Binding struct {
	Column    *Column
	Parameter int // from 1
}

// policiesQuery returns those with a subquery, or with a function or operator that is not built in. An owner's plan does not show them.
const policiesQuery = `
SELECT 'the policy ' || polname || ' on ' || polrelid::regclass FROM pg_policy p
WHERE polrelid = ANY ($1::text::oid[]) AND polcmd IN ('r', '*') AND (polqual::text LIKE '%{SUBLINK %' OR EXISTS (
	SELECT FROM pg_depend d WHERE classid = 'pg_policy'::regclass AND objid = p.oid AND refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass)
		AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = d.refclassid AND e.objid = d.refobjid AND e.deptype = 'e')))
ORDER BY 1`

// Read returns an *Unprepared for a query that the server rejects. tx is as for Derive.
func Read(ctx context.Context, tx Session, text string) (*Reading, error) {
	p, err := prepare(ctx, tx, text)
	if err != nil {
		return nil, err
	}
	relations, err := readRelations(ctx, tx, "", p.locked)
	if err != nil {
		return nil, err
	}
	var used words
	var secured []uint32
	_ = used.add(text) // what a cached query must not do is no concern here
	for _, r := range relations {
		if _ = used.add(r.view); r.policies {
			secured = append(secured, r.oid)
		}
	}
	m, err := lookUp(ctx, tx, &used, p.locked)
	if err != nil {
		return nil, err
	}
	reading, policy := new(Reading), ""
	if m.hiding.Valid {
		reading.Hidden = strings.Split(m.hiding.String, "\n")
	}
	if err := tx.Query(ctx, policiesQuery, []any{arrayOfOIDs(secured)}, []any{&policy}, func() { reading.Hidden = append(reading.Hidden, policy) }); err != nil {
		return nil, err
	}
	plan, err := readPlan(ctx, tx, text, &p, relations, &used, &m)
	if why, ok := errors.AsType[noPlan](err); ok {
		reading.NoPlan = string(why)
	} else if err != nil {
		return nil, err
	}
	for _, r := range relations {
		if r.kind == "S" {
			reading.Sequences = append(reading.Sequences, r.String())
		}
		if strings.Contains("rpfm", r.kind) && r.schema != "pg_catalog" {
			read := Relation{OID: r.oid, Selections: plan.selections(r, m.looseName)}
			if !slices.ContainsFunc(relations, func(part *relation) bool { return part.kind != "p" && bytes.Equal(part.root, r.root) }) {
				read.Selections, read.Bare = []Selection{nil}, true
			}
			reading.Relations = append(reading.Relations, read)
		}
	}
	return reading, nil
}

// selections returns the conditions by which the plan reads the rows of a relation. A nil plan reads all rows.
func (p *plan) selections(r *relation, loose bool) (all []Selection) {
	if p == nil {
		return []Selection{nil}
	}
	isLoose := func(e equality) bool { return e.column.loose }
	loose = loose || slices.ContainsFunc(p.joins, isLoose) || slices.ContainsFunc(p.scans, func(s *scan) bool { return slices.ContainsFunc(s.equalities, isLoose) })
	for _, s := range p.scans {
		if s.relation != r {
			continue
		}
		for _, equalities := range s.alternatives {
			selection := s.bindings(equalities, 0)
			all = append(all, slices.DeleteFunc(selection, func(b Binding) bool {
				return b.Column.generated || b.Column.loose || loose && b.Column.spelling() == texts
			}))
		}
	}
	return all
}

// bindings returns the columns of a scan that equal a parameter. It also follows joins, as in item.order_id = orders.id where
// orders.id = $1.
func (s *scan) bindings(equalities []equality, depth int) (all Selection) {
	const maxJoins = 8
	for _, e := range equalities {
		switch {
		case e.scan != s || len(e.parameters)+len(e.fields) != 1 || len(e.constants) > 0 || e.array:
		case len(e.parameters) == 1:
			all = append(all, Binding{e.column, e.parameters[0]})
		case depth < maxJoins && e.fields[0].scan != s && !e.fields[0].scan.merged && !e.printed:
			from := e.fields[0]
			for _, b := range from.scan.bindings(from.scan.equalities, depth+1) {
				if b.Column == from.column {
					all = append(all, Binding{e.column, b.Parameter})
				}
			}
		}
	}
	return all
}
