package sqldeps

import (
	"context"
	"maps"
	"slices"
)

// statistics holds PostgreSQL's estimates for the columns that a statement compares. They only decide
// which of several correct lookups is chosen, so an outdated estimate costs hits but never correctness.
type statistics map[columnID]estimate

// columnID identifies a column of a table or partition.
type columnID struct {
	relation uint32
	name     string
}

// estimate is what ANALYZE has found out about a column. It is zero if there are no statistics.
type estimate struct {
	rows     float64 // of the table
	distinct float64 // the number of different values
	isFlag   bool    // the column has at most four values, however large the table grows
}

const statisticsQuery = `
SELECT c.oid::int8, attname::text, reltuples::float8, n_distinct::float8 FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace,
	LATERAL (SELECT attname, n_distinct FROM pg_stats
		WHERE schemaname = nspname AND tablename = relname AND attname = ANY ($2::text::name[]) OFFSET 0) s
WHERE c.oid = ANY ($1::text::oid[])`

func readStatistics(ctx context.Context, tx Session, columns []columnID) (statistics, error) {
	if len(columns) == 0 {
		return nil, nil
	}
	var oids []uint32
	var names []string
	for _, id := range columns {
		oids, names = append(oids, id.relation), append(names, id.name)
	}
	slices.Sort(names)

	all := make(statistics)
	var id columnID
	var rows, distinct float64
	args := []any{arrayOfOIDs(oids), arrayOf(slices.Compact(names))}
	err := tx.Query(ctx, statisticsQuery, args, []any{&id.relation, &id.name, &rows, &distinct}, func() {
		e := estimate{rows: rows, distinct: distinct, isFlag: distinct >= 1 && distinct <= 4}
		if distinct < 0 { // it is a fraction of the rows
			e.distinct = -distinct * rows
		}
		if e.distinct > all[id].distinct { // a table with children has two estimates
			all[id] = e
		}
	})
	return all, err
}

func (f field) id() columnID { return columnID{f.scan.oid, f.column.Name} }

// readEstimates gives an estimate to each column that the plan compares.
func (p *plan) readEstimates(ctx context.Context, tx Session) error {
	compared := slices.Clone(p.joins)
	for _, sc := range p.scans {
		compared = append(compared, slices.Concat(sc.equalities, sc.optional, slices.Concat(sc.alternatives...))...)
	}
	var ids []columnID
	for _, e := range compared {
		ids = append(ids, e.id())
	}
	found, err := readStatistics(ctx, tx, ids)
	for _, e := range compared {
		e.column.estimate = found[e.id()]
	}
	return err
}

// MayImprove reports whether other statistics could give the statement a narrower lookup.
func (s *Statement) MayImprove() bool { return len(s.chosenBy) > 0 }

// IsOutdated reports whether it is worth calling [Statement.Revise], because a column that could be
// chosen has gained or lost many values, or now outnumbers another one. It runs one query on the catalog.
func (s *Statement) IsOutdated(ctx context.Context, tx Session) (bool, error) {
	ids := slices.Collect(maps.Keys(s.chosenBy))
	was := s.chosenBy
	is, err := readStatistics(ctx, tx, ids)
	if err != nil {
		return false, err
	}
	for _, a := range ids {
		if outnumbers(is[a], was[a]) || outnumbers(was[a], is[a]) {
			return true, nil
		}
		for _, b := range ids {
			if a.relation == b.relation && outnumbers(is[a], is[b]) && !outnumbers(was[a], was[b]) {
				return true, nil
			}
		}
	}
	return false, nil
}

// outnumbers reports whether a has at least switchFactor times as many values as b.
func outnumbers(a, b estimate) bool { return a.distinct > 0 && a.distinct >= switchFactor*b.distinct }
