package postgres

import (
	"fmt"
	"slices"
	"strings"
)

// risks has the tables of an installation, by the later changes that would make them reject writes or end their following.
type risks struct {
	keyed, full, generated, virtual []string
	byLeaves, newPartitionsFlush    []string
}

// add sorts a table or partition in, under its name in the mapping.
func (r *risks) add(of *table, t *layout, id identity, byLeaves bool) {
	full := id == byAllColumns
	for _, risk := range []struct {
		applies bool
		tables  *[]string
	}{
		{!full, &r.keyed},
		{full, &r.full},
		{slices.ContainsFunc(t.Stored, func(column string) bool { return t.logs(id, []string{column}) }), &r.generated},
		{len(t.Virtual) > 0, &r.virtual},
		{byLeaves, &r.byLeaves},
		{!byLeaves && !of.relations[0].hasRows() && full, &r.newPartitionsFlush},
	} {
		if risk.applies && !slices.Contains(*risk.tables, of.name) {
			*risk.tables = append(*risk.tables, of.name)
		}
	}
}

// note adds a warning for each risk that some table has.
func (r *risks) note(p *plan, version int, publication string) {
	warn := func(tables []string, text string) {
		const most = 5
		if names := strings.Join(tables[:min(len(tables), most)], ", "); len(tables) > most {
			p.Note("%s and %d more: %s", names, len(tables)-most, text)
		} else if names != "" {
			p.Note("%s: %s", names, text)
		}
	}
	warn(r.keyed, "before a later migration replaces the primary key or the index of the replica identity, "+
		"read docs/operate/follow.md#migrations: without that key, a followed table rejects UPDATE and DELETE")
	if version >= 18 {
		warn(r.full, "with REPLICA IDENTITY FULL, a virtual generated column makes the table reject UPDATE and DELETE: declare new generated columns STORED, and let its other publications send them")
	} else {
		warn(r.generated, "after an upgrade to PostgreSQL 18, a generated column makes the table reject UPDATE and DELETE until this command is repeated")
		warn(slices.DeleteFunc(r.full, func(name string) bool { return slices.Contains(r.generated, name) }),
			"with REPLICA IDENTITY FULL, a generated column that is added later would make the table reject UPDATE and DELETE on PostgreSQL 18: repeat this command if you upgrade to 18")
	}
	warn(r.virtual, "REPLICA IDENTITY FULL does not help a migration of a table with a virtual generated column: fill the new columns first")
	warn(r.virtual, fmt.Sprintf("SET EXPRESSION of a virtual generated column fails in a published table: put it between `ALTER PUBLICATION %s DROP TABLE` and `ADD TABLE`, in one transaction", publication))
	warn(r.byLeaves, "without a primary key, a new partition is not published, because it would reject UPDATE and DELETE: the followed keys are then not cached until this command is repeated")
	warn(r.newPartitionsFlush, "a new partition lacks REPLICA IDENTITY FULL, so its changes invalidate more than their own rows until this command is repeated")
}
