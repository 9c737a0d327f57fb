package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// planIndexes notes the columns whose stale values by_index asks for, and names the other tables that would gain from it.
func (in *installation) planIndexes(ctx context.Context, tables []*listed, c *catalog) error {
	columns, err := sqldeps.ReadColumns(ctx, sqlSession{in.conn}, slices.Collect(maps.Keys(in.layouts)))
	if err != nil {
		return err
	}
	large, err := in.largeValues(ctx)
	if err != nil {
		return err
	}
	var chosen, gaining, costly []string
	for _, t := range tables {
		var logged, unlogged []string
		var bytes int64
		for _, r := range t.relations {
			l := in.layouts[r.OID]
			if l == nil || !r.hasRows() {
				continue
			}
			bytes = max(bytes, large[r.OID])
			// Nearly every table has some markable column, so a pattern counts only for those that are meant for lookups.
			wanted := slices.DeleteFunc(slices.Clone(columns[r.OID]), func(c sqldeps.Column) bool { return !c.IsForLookups() && !t.byName })
			lacking := in.lackingColumns(l, wanted)
			switch why := in.asPublished(l).rejection(byAllColumns); {
			case len(lacking) == 0:
			case why != "" && slices.Contains(t.byIndex, r.OID):
				in.Note("%s cannot have REPLICA IDENTITY FULL (%s), so by_index does nothing for it", l, why)
			case why != "":
			case slices.Contains(t.byIndex, r.OID):
				in.indexed[r.OID], logged = lacking, append(logged, lacking...)
			case len(in.lackingColumns(l, nil, c.columnsOf(r.OID)...)) == 0: // otherwise a rule makes it FULL
				unlogged = append(unlogged, lacking...)
			}
		}
		chosen, gaining = appendTable(chosen, t, logged), appendTable(gaining, t, unlogged)
		if bytes > 0 && len(logged)+len(unlogged) > 0 {
			costly = append(costly, fmt.Sprintf("%s (about %d kB a row)", t.name, bytes/1000))
		}
	}
	const cost = "each UPDATE and DELETE also writes the whole old row to the log"
	if len(chosen) > 0 {
		in.Note("by_index needs REPLICA IDENTITY FULL, so %s, for %s", cost, strings.Join(chosen, ", "))
	}
	if len(gaining) > 0 {
		in.Note("queries by these indexed columns and foreign keys depend on their whole table: %s. They depend only on their rows if you add the table to by_index, "+
			"which sets REPLICA IDENTITY FULL: %s", strings.Join(gaining, ", "), cost)
	}
	if len(costly) > 0 {
		in.Note("these tables have large values: %s. With by_index, each UPDATE writes them to the log, even if it changes only a counter. "+
			"Keep such a table out of by_index if it is updated often, or move the large columns to a table of their own", strings.Join(costly, ", "))
	}
	return nil
}

// largeValues returns the mean bytes that a row stores out of line (TOAST), for the tables where that is at least 1 kB. The log has these only
// under REPLICA IDENTITY FULL. Statistics lag behind new rows, so it takes the size of the files, unless it would have to wait for their lock.
func (in *installation) largeValues(ctx context.Context) (map[uint32]int64, error) {
	const query = `WITH locked AS (SELECT relation FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND locktype = 'relation')
		SELECT c.oid, coalesce(CASE WHEN t.oid IN (TABLE locked) THEN t.relpages * current_setting('block_size')::int8 ELSE pg_relation_size(t.oid) END
			/ greatest(c.reltuples, pg_stat_get_live_tuples(c.oid), 1), 0)::int8
		FROM pg_class c JOIN pg_class t ON t.oid = c.reltoastrelid WHERE c.oid = ANY ($1::oid[])`
	large := make(map[uint32]int64)
	var oid uint32
	var bytes int64
	return large, sqlSession{in.conn}.Query(ctx, query, []any{slices.Collect(maps.Keys(in.layouts))}, []any{&oid, &bytes}, func() {
		if bytes >= 1000 {
			large[oid] = bytes
		}
	})
}

// lackingColumns returns those of the markable columns and of some others that the table's own identity does not log.
func (in *installation) lackingColumns(t *layout, all []sqldeps.Column, others ...string) []string {
	own, replaced := in.was.formerIdentities().of(t)
	if !replaced {
		own = t.current()
	}
	for _, c := range all {
		if c.Markable() {
			others = append(others, c.Name)
		}
	}
	return slices.DeleteFunc(others, func(name string) bool { return t.logs(own, []string{name}) })
}

// asPublished returns a table as it will be with this publication.
func (in *installation) asPublished(t *layout) *layout {
	published := *t
	published.Publishers = slices.Clone(t.Publishers)
	in.unpublish(&published)
	published.Publishers = append(published.Publishers, publisher{Name: in.name, Changes: true, Generated: true})
	return &published
}

func appendTable(list []string, t *listed, columns []string) []string {
	if len(columns) == 0 {
		return list
	}
	return append(list, fmt.Sprintf("%s (%s)", t.name, strings.Join(distinct(columns), ", ")))
}
