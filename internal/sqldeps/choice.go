package sqldeps

import (
	"cmp"
	"maps"
	"slices"
)

// A scan often has several equalities, and each of them would be a correct lookup. The choice decides how
// many unrelated writes invalidate the result. It has two steps:
//
//  1. The equalities are ranked by their form and by the indexes. This needs no statistics.
//  2. If the statistics show that another equality covers a smaller share of the table, that one wins.
//     Only indexed columns, and later columns of an index that look like ids, can win in this step. A
//     column such as day_number has many values too, but nearly all writes go to a few of them.
//
// Step 2 lets `tenant_id = $1 AND issue_id = $2` depend on the issue instead of the whole tenant.

// The ranks of equalities, from the one that probably selects the fewest rows. An equality is broad if it
// compares an enum, or has only constants, as state = 'open' does.
const (
	rankIndexed = iota
	rankUnindexed
	rankOptional
	rankBroadIndexed
	rankBroad
)

func (e *equality) rank() int {
	switch broad := len(e.parameters)+len(e.fields) == 0 || e.column.Enum; {
	case e.optional:
		return rankOptional
	case e.column.unique, !broad && e.column.Indexed:
		return rankIndexed
	case !broad:
		return rankUnindexed
	case e.column.Indexed:
		return rankBroadIndexed
	}
	return rankBroad
}

// compareColumns orders the columns of a table, starting with the one that probably selects the fewest rows.
func compareColumns(a, b *Column) int {
	distinct := func(c *Column) float64 {
		if !c.Indexed {
			return 0
		}
		return c.distinct
	}
	return cmp.Or(trueFirst(a.unique, b.unique), cmp.Compare(distinct(b), distinct(a)), trueFirst(a.leads, b.leads), a.number-b.number)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// usable returns those of some equalities that can be lookups of a scan, in the order of step 1.
func (n *narrowing) usable(sc *scan, equalities []equality) []equality {
	all := slices.DeleteFunc(slices.Clone(equalities), func(e equality) bool { return e.scan != sc || n.obstacle(e) != "" })
	slices.SortStableFunc(all, func(a, b equality) int { return cmp.Or(a.rank()-b.rank(), compareColumns(a.column, b.column)) })
	return all
}

// narrowest performs step 2 for the usable equalities of a scan. It also considers the joins that the
// plan checks only at a later scan.
func (n *narrowing) narrowest(sc *scan, usable []equality) equality {
	best := usable[0]
	for _, e := range slices.Concat(usable[1:], n.usable(sc, sc.reversed)) {
		if n.isNarrower(e, best) {
			best = e
		}
	}
	return best
}

// awaitsJoin reports whether a join might give a scan a narrower lookup than best, once the scan on the
// other side has a lookup.
func (n *narrowing) awaitsJoin(sc *scan, best equality) bool {
	return slices.ContainsFunc(slices.Concat(sc.equalities, sc.reversed), func(e equality) bool {
		isOpenJoin := e.scan == sc && len(e.fields) == 1 && e.fields[0].scan != sc && n.chosen[e.fields[0].scan] == nil
		return isOpenJoin && e.column.Marked() && n.isNarrower(e, best)
	})
}

// isNarrower reports whether the statistics show that e should replace best as the lookup of their scan.
func (n *narrowing) isNarrower(e, best equality) bool {
	if !n.mayWin(e) || !mayLose(best) || e.column.distinct == 0 || best.column.distinct == 0 {
		return false
	}
	return n.valueCount(e) <= maxValues && n.share(e) < n.share(best)
}

// mayWin reports whether an equality can replace another one in step 2.
func (n *narrowing) mayWin(e equality) bool {
	if e.rank() != rankUnindexed {
		return e.rank() == rankIndexed
	}
	keepsJoins := len(n.scans) == 1 || e.scan.merged || n.canProbe(e.scan, &lookup{column: *e.column})
	return e.column.isLaterID() && keepsJoins
}

// mayLose reports whether an equality that step 1 has chosen can be replaced in step 2.
func mayLose(e equality) bool { return !e.column.unique && e.rank() <= rankUnindexed }

// share estimates the fraction of its table that the markers of an equality cover. It is 1 without
// statistics.
func (n *narrowing) share(e equality) float64 {
	return min(1, n.valueCount(e)/max(1, e.column.distinct))
}

// valueCount estimates how many values an equality compares its column with. An argument counts as one
// value even if it is an array, and so does a join with a scan that has no lookup yet.
func (n *narrowing) valueCount(e equality) float64 {
	if len(e.fields) == 0 || n.chosen[e.fields[0].scan] == nil {
		return 1
	}
	from := e.fields[0]
	source := n.chosen[from.scan]
	if same := source.withColumn(from.column); same != nil {
		return same.valueCount
	}
	rows := from.column.rows * source.valueCount / max(1, source.column.distinct)
	for _, key := range n.keysOf(from.scan, source) { // the probe repeats these conditions
		rows /= max(1, key.column.distinct)
	}
	return max(1, min(rows, from.column.distinct))
}

// switchFactor is how many times more values a column needs to replace the one that an earlier
// derivation has chosen. Without it, the sampling noise of ANALYZE would switch back and forth.
const switchFactor = 2

// favor raises the estimates of the columns that an earlier derivation has chosen; see switchFactor.
func (p *plan) favor(earlier *Statement) {
	const margin = 0.999              // a column with exactly twice the values wins
	favored := make(map[*Column]bool) // several scans may share a column
	for _, sc := range p.scans {
		for _, l := range earlier.lookups {
			if c := sc.column(l.column.Name); c != nil && sc.table != nil && sc.table.Name == l.table.Name && !favored[c] {
				c.distinct *= switchFactor * margin
				favored[c] = true
			}
		}
	}
}

// contested returns the estimates that can change the choice: those of the scans that could be looked up
// by several columns, none of which is unique and compared with an argument.
func (p *plan) contested() statistics {
	all := make(statistics)
	for _, sc := range p.scans {
		own, isSettled := make(statistics), false
		for _, e := range slices.Concat(sc.equalities, sc.reversed) {
			if e.scan == sc && e.column.Marked() && e.rank() <= rankUnindexed {
				own[e.id()] = e.column.estimate
				isSettled = isSettled || e.column.unique && len(e.fields) == 0
			}
		}
		if len(own) > 1 && !isSettled {
			maps.Copy(all, own)
		}
	}
	return all
}
