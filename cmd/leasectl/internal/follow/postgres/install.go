package postgres

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// installation makes a plan. It changes only what differs from the state that the mapping needs, so a repeated one repairs.
type installation struct {
	*plan
	name    string // of the publication
	was     publication
	layouts map[uint32]*layout // of the tables that are not dealt with yet: the mapping's, and those of the former installation
	named   map[uint32]string  // the members that the publication has, for SQL

	indexed map[uint32][]string // the columns that by_index needs in the log
	members map[uint32]string   // that the publication is to have, for SQL
	changes []identityChange
	former  formerIdentities // for the new comment
	names   []resolvedName   // likewise
	path    []string         // likewise
	sources []mapping.Typed
	risks   risks
}

func (d *Database) newInstallation(ctx context.Context, p *plan, was publication, oids []uint32) (*installation, error) {
	in := &installation{plan: p, name: d.Publication(), was: was, layouts: map[uint32]*layout{}, named: map[uint32]string{}, indexed: map[uint32][]string{}, members: map[uint32]string{}}
	var schemas, names []string
	for _, f := range was.formerIdentities() {
		schemas, names = append(schemas, f.Schema), append(names, f.Table)
	}
	const find = `SELECT ARRAY(SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE (nspname, relname) IN (SELECT * FROM unnest($1::name[], $2::name[])))`
	var more []uint32
	if err := p.conn.QueryRow(ctx, find, schemas, names).Scan(&more); err != nil {
		return nil, err
	}
	layouts, err := readLayouts(ctx, p.conn, slices.Concat(oids, was.tables, more))
	for _, t := range layouts {
		in.layouts[t.OID] = t
		if slices.Contains(was.tables, t.OID) {
			in.named[t.OID] = t.sql()
		}
	}
	return in, err
}

// checkedCatalog returns the catalog with the entries as they are to be followed, and those among them that flush although the mapping does not say so.
func (d *Database) checkedCatalog(ctx context.Context, p *plan) (c *catalog, flushing []string, _ error) {
	if err := checkSettings(ctx, p.conn); err != nil {
		return nil, nil, err
	}
	was, err := d.readPublication(ctx, p.conn)
	if err == nil {
		c, err = newCatalog(ctx, p.conn, was, d.Sources, nil)
	}
	if err != nil {
		return nil, nil, err
	}
	for _, t := range c.tables {
		if err := t.check(); err != nil {
			return nil, nil, err
		}
	}
	flushing, err = d.checkRules(ctx, p, c)
	if len(flushing) > 0 {
		c, err = newCatalog(ctx, p.conn, was, d.Installed(flushing), nil)
	}
	return c, flushing, err
}

func (d *Database) install(ctx context.Context, p *plan) error {
	c, flushing, err := d.checkedCatalog(ctx, p)
	if err == nil {
		p.Mapping, err = d.describe(ctx, p.conn, flushing)
	}
	if err != nil {
		return err
	}
	listed, err := d.findTables(ctx, p, &c.publication)
	if err != nil {
		return err
	}
	oids := slices.Collect(maps.Keys(c.sources))
	for _, t := range listed {
		for _, r := range t.relations {
			oids = append(oids, r.OID)
		}
	}
	in, err := d.newInstallation(ctx, p, c.publication, distinct(oids))
	if err != nil {
		return err
	}
	if d.HasMarkers() {
		if listed, err = in.followable(listed, c); err != nil {
			return err
		}
		if err := in.planIndexes(ctx, listed, c); err != nil {
			return err
		}
		p.Mapping.Keys = []string{regexp.QuoteMeta(d.Namespace+sqldeps.Prefix) + ".*"}
		p.Mapping.Ignored = []string{regexp.QuoteMeta(d.Namespace+sqldeps.WaitPrefix) + ".*"}
	}
	for _, t := range c.tables {
		if err := t.check(); err != nil {
			return err
		}
		if err := in.publish(t, c); err != nil {
			return err
		}
		in.names = append(in.names, resolvedName{t.name, [2]string{t.relations[0].Schema, t.relations[0].Name}})
		in.sources = append(in.sources, t.typed()...)
	}
	for _, t := range listed {
		if err := in.publish(&t.table, c); err != nil {
			return err
		}
	}
	if len(d.rulesWithQueries()) > 0 {
		if err := p.conn.QueryRow(ctx, "SELECT current_schemas(false)").Scan(&in.path); err != nil {
			return err
		}
	}
	p.DescribeKeys(d.Mapping, in.sources)
	in.restoreOthers()
	in.alterPublication(d.HasMarkers(), flushing)
	p.alterIdentities(in.changes)
	p.guard(in.name)
	in.risks.note(p, majorVersion(p.conn), in.name)
	return nil
}

func (d *Database) uninstall(ctx context.Context, p *plan) (err error) {
	if p.Mapping, err = d.describe(ctx, p.conn, nil); err != nil {
		return err
	}
	p.Mapping.Rules, p.Mapping.Prefixes, p.Mapping.Tagged = "", nil, nil
	was, err := d.readPublication(ctx, p.conn)
	if !was.exists {
		return err
	}
	in, err := d.newInstallation(ctx, p, was, nil)
	if err != nil {
		return err
	}
	in.restoreOthers()
	p.add("DROP PUBLICATION %s", in.name)
	p.alterIdentities(in.changes)
	return nil
}

// publish plans the members and identities for a table of the mapping.
//
// A partition inherits its parent's primary key, but no other identity. So a parent without a primary key is not published itself:
// each new partition would be published with it, and reject writes.
func (in *installation) publish(t *table, c *catalog) error {
	root := in.layouts[t.relations[0].OID]
	byLeaves := !t.relations[0].hasRows() && (root == nil || root.key(byPrimaryKey) == nil)
	// Otherwise the operator chooses between a primary key and FULL.
	mayAddIdentity := root != nil && !t.relations[0].hasRows() && root.Identity != "d" ||
		slices.ContainsFunc(t.relations, func(r relation) bool { return r.Published })
	for i, r := range t.relations {
		if byLeaves && r.hasRows() || !byLeaves && (i == 0 || !r.Partition) {
			in.members[r.OID] = r.sql()
		}
		l := in.layouts[r.OID]
		if l == nil || !r.hasRows() { // another name of the mapping has it too, or it has just been dropped
			continue
		}
		if id := l.current(); id != byAllColumns && l.key(id) == nil && !mayAddIdentity {
			return refuse("%s has no replica identity, so it would reject UPDATE and DELETE once it is published: add a primary key, or run `%s`", l, l.alter(byAllColumns))
		}
		delete(in.layouts, r.OID)
		id, err := in.chooseIdentity(l, append(c.columnsOf(r.OID), in.indexed[r.OID]...))
		if err != nil {
			return err
		}
		in.risks.add(t, l, id, byLeaves)
	}
	return nil
}

// chooseIdentity makes a table accept writes, and log the old values of the columns that its keys need. It prefers the identity
// that the table had without this installation.
func (in *installation) chooseIdentity(t *layout, columns []string) (identity, error) {
	published, now := t.publisher(in.name) != nil, t.current()
	others := in.unpublish(t)
	t.Publishers = append(t.Publishers, publisher{Name: in.name, Changes: true, Generated: true})
	own, replaced := in.was.formerIdentities().of(t)
	preferred := []identity{now}
	switch {
	case replaced && others: // they may have come to rely on FULL
		preferred = []identity{now, own}
	case replaced:
		preferred = []identity{own}
	default:
		own = now
	}
	choices := t.choices(preferred...)
	if own != byAllColumns && t.rejection(own) == "" { // subscribers may rely on it, and only FULL includes it
		choices = append(slices.Clip(preferred), byAllColumns)
	}
	id, ok := t.writable(choices, columns...)
	if !ok {
		why := t.rejection(byAllColumns)
		if id, ok = t.writable(t.choices(append(preferred, own)...)); !ok {
			return id, refuse("nothing was changed, because %s would reject writes (%s): change that, or take the table out of the mapping", t, why)
		}
		if !published {
			return id, refuse("nothing was changed, because %s would reject writes (%s): make its keys from the primary key alone", t, why)
		}
		in.Note("%s cannot have REPLICA IDENTITY FULL (%s), so each UPDATE and DELETE flushes the rules that need other columns than %s",
			t, why, strings.Join(t.key(id), ", "))
	}
	if id != now {
		in.changes = append(in.changes, identityChange{t, id})
	}
	if id == byAllColumns && own != byAllColumns {
		in.former = append(in.former, formerIdentity{t.Schema, t.Name, own.index})
	} else if id != byAllColumns && own == byAllColumns {
		in.Note("%s loses the REPLICA IDENTITY FULL that it had before the installation, because it rejects writes with it", t)
	}
	return id, nil
}

// unpublish removes this publication from a layout, and reports whether others are left.
func (in *installation) unpublish(t *layout) (others bool) {
	t.Publishers = slices.DeleteFunc(t.Publishers, func(p publisher) bool { return p.Name == in.name })
	return len(t.Publishers) > 0
}

// restoreOthers restores the former replica identity of the tables that are no longer in the mapping.
func (in *installation) restoreOthers() {
	for _, oid := range slices.Sorted(maps.Keys(in.layouts)) {
		t := in.layouts[oid]
		own, replaced := in.was.formerIdentities().of(t)
		if !replaced {
			continue
		}
		if in.unpublish(t) && (t.rejection(byAllColumns) == "" || t.rejection(own) != "") || own != byPrimaryKey && t.key(own) == nil {
			in.Note("%s keeps REPLICA IDENTITY FULL: another publication has it, or its former index is gone", t)
			in.former = append(in.former, formerIdentity{t.Schema, t.Name, own.index})
			continue
		}
		in.changes = append(in.changes, identityChange{t, own})
	}
}

func (in *installation) alterPublication(markers bool, flushing []string) {
	options := "publish = 'insert, update, delete, truncate', publish_via_partition_root = false"
	if majorVersion(in.conn) >= 18 {
		options += ", " + sendGenerated
	}
	stays := func(oid uint32) bool {
		return in.members[oid] != "" && in.named[oid] != "" && !slices.Contains(in.was.filtered, oid)
	}
	var drop, add []string
	for oid, table := range in.named {
		if !stays(oid) {
			drop = append(drop, "ONLY "+table)
		}
	}
	for oid, table := range in.members {
		if !stays(oid) {
			add = append(add, "ONLY "+table)
		}
	}
	slices.Sort(drop)
	slices.Sort(add)
	if len(drop) > 0 {
		in.add("ALTER PUBLICATION %s DROP TABLE %s", in.name, strings.Join(drop, ", "))
	}
	switch {
	case !in.was.exists:
		in.add("CREATE PUBLICATION %s WITH (%s)", in.name, options)
	case !in.was.allChanges || !in.was.generated:
		in.add("ALTER PUBLICATION %s SET (%s)", in.name, options)
	}
	if len(add) > 0 {
		in.add("ALTER PUBLICATION %s ADD TABLE %s", in.name, strings.Join(add, ", "))
	}
	if text := commentOf(in.former, in.names, markers, flushing, in.path); text != in.was.comment {
		in.add("COMMENT ON PUBLICATION %s IS $$%s$$", in.name, text)
	}
}

// sendGenerated is an option of PostgreSQL 18. Without it, a table rejects writes if its identity has a generated column.
const sendGenerated = "publish_generated_columns = stored"
