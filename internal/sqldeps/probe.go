package sqldeps

import (
	"fmt"
	"slices"
	"strings"
)

// probe takes values from the rows of another lookup, as a join does. It repeats the conditions by which the statement finds those rows in an
// index, so it reads about the same ones. It omits all other filters, because its LIMIT would not bound the rows that they reject.
type probe struct {
	from       *lookup
	column     string
	query      string // $1 is an array of the values of from
	queryOfOne string // $1 is the only value. Unlike with an array, the server keeps its plan
	parameters []int  // of the statement, for $2 and so on
}

func (p *probe) equal(other *probe) bool {
	return p.from == other.from && p.query == other.query && slices.Equal(p.parameters, other.parameters)
}

func (n *narrowing) probeOf(from field, source *lookup) probe {
	sc, by := from.scan, quote(source.column.Name)
	p := probe{from: source, column: from.column.Name}
	var rest string
	for _, e := range n.keysOf(sc, source) {
		if len(e.parameters) == 0 {
			rest += fmt.Sprintf(" AND %s = '%s'::%s", quote(e.column.Name), e.constants[0], e.kind)
			continue
		}
		p.parameters = append(p.parameters, e.parameters[0])
		rest += fmt.Sprintf(" AND %s = $%d::%s", quote(e.column.Name), 1+len(p.parameters), n.plan.types[e.parameters[0]-1])
	}
	if sc.index.predicate != "" && sc.indexHas(source) {
		rest += " AND (" + sc.index.predicate + ")"
	}
	if sc.column(source.column.Name).leads { // without an order, the server would take the limit as a reason to scan the table
		rest += " ORDER BY t." + by
	}
	start := fmt.Sprintf("SELECT %s::text FROM ONLY %s.%s t WHERE %s = ", quote(from.column.Name), quote(sc.schema), quote(sc.name), by)
	p.query = start + "ANY ($1::text::" + source.column.spelling() + "[])" + rest
	p.queryOfOne = start + "$1::text::" + source.column.spelling() + rest
	return p
}

// indexHas reports whether the statement looks the values of a lookup up in the scan's index.
func (sc *scan) indexHas(l *lookup) bool {
	return slices.ContainsFunc(sc.index.keys, func(e equality) bool { return e.scan == sc && e.column.Name == l.column.Name })
}

// keysOf returns the further equalities for a probe of a scan.
func (n *narrowing) keysOf(sc *scan, source *lookup) (keys []equality) {
	leads := sc.column(source.column.Name).leads
	for i, e := range slices.Concat(sc.index.keys, sc.equalities) {
		helps := i < len(sc.index.keys) && sc.indexHas(source) || !leads && e.column.leads
		known := e.column.Name == source.column.Name || slices.ContainsFunc(keys, func(k equality) bool { return k.column == e.column })
		if e.scan == sc && helps && !known && n.canRepeat(e) {
			keys = append(keys, e)
		}
	}
	return keys
}

// canRepeat reports whether an equality certainly means the same in a probe as in the statement.
func (n *narrowing) canRepeat(e equality) bool {
	c := e.column
	switch {
	case len(e.parameters)+len(e.constants) != 1 || len(e.fields) > 0 || e.array || e.printed || !c.readable || c.loose || n.loose && e.kind == texts:
		return false
	case len(e.constants) == 1:
		return c.spelling() != "" && !strings.ContainsAny(e.constants[0], `'\`)
	}
	return c.spelling() != "" || c.Type == "boolean" || c.Type == "date"
}

// canProbe reports whether a probe of a scan has a way into an index, as tenant = $1 is one into that on (tenant, email).
func (n *narrowing) canProbe(sc *scan, source *lookup) bool {
	enters := func(c *Column) bool { return c.leads || c.Name == sc.index.first && sc.indexHas(source) }
	return enters(sc.column(source.column.Name)) || slices.ContainsFunc(n.keysOf(sc, source), func(e equality) bool { return enters(e.column) })
}
