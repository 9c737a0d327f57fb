package mysql

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// cascade is a way in which foreign keys pass a change of a table on to a followed one. MariaDB and MySQL before 9.6 log only the first row.
type cascade struct {
	onDelete   bool
	onUpdate   []string      // the columns whose change is passed on
	everyWrite bool          // the table keeps its history, so its deletions are logged as updates
	source     mapping.Typed // the followed table's entry, with the columns of this table; it flushes if those do not name its keys
}

// follows reports whether a change of a row may change followed rows. after is nil for a DELETE.
func (c *cascade) follows(before, after *row) bool {
	if after == nil {
		return c.onDelete
	}
	return c.everyWrite || slices.ContainsFunc(c.onUpdate, func(column string) bool { return after.differs(before, column) })
}

func (c *cascade) String() string {
	var changes []string
	if c.onDelete {
		changes = append(changes, "each DELETE")
	}
	if c.onUpdate != nil {
		changes = append(changes, "each change of "+strings.Join(c.onUpdate, " or "))
	}
	return strings.Join(changes, " and ")
}

// nullRow is a follow.Row that stands for the children after SET NULL.
type nullRow struct{}

func (nullRow) Text(mapping.Column) (text []byte, logged bool) { return nil, true }

type foreignKey struct {
	child, parent          tableName
	columns, parentColumns []string
	actions                string
}

const nameList = quotedName + `(?:, ?` + quotedName + `)*`

var (
	// foreignKeyLine is one of SHOW CREATE TABLE. The information schema hides foreign keys from a user who may only read.
	foreignKeyLine = regexp.MustCompile(`(?m)^\s*CONSTRAINT ` + quotedName + ` FOREIGN KEY \((` + nameList + `)\) REFERENCES (` + quotedName + `(?:\.` + quotedName + `)?) \((` + nameList + `)\)(.*)$`)
	eachName       = regexp.MustCompile(quotedName)
)

func foreignKeys(child tableName, definition string) (keys []foreignKey) {
	names := func(list string) (all []string) {
		for _, name := range eachName.FindAllString(list, -1) {
			all = append(all, unquote(name))
		}
		return all
	}
	for _, m := range foreignKeyLine.FindAllStringSubmatch(definition, -1) {
		keys = append(keys, foreignKey{child, parseName(m[2], child.schema), names(m[1]), names(m[3]), m[4]})
	}
	return keys
}

func (k *foreignKey) has(action string) bool { return strings.Contains(k.actions, action) }

// place returns the position of a column of the child in the key, or -1.
func (k *foreignKey) place(column string) int {
	return slices.IndexFunc(k.columns, func(name string) bool { return strings.EqualFold(name, column) })
}

// cascadeSearch goes from a followed table up to its parents, as far as their changes can reach it.
type cascadeSearch struct {
	*catalog
	schema *schemaReader
	seen   map[string]bool
}

func (c *catalog) addCascades(ctx context.Context, r *schemaReader, followed tableName, s mapping.Typed) error {
	search := cascadeSearch{c, r, make(map[string]bool)}
	return search.addParents(ctx, followed, cascade{onDelete: true, everyWrite: true, source: s})
}

// addParents adds those changes of a table's parents that can cascade into the changes that matter.
func (s cascadeSearch) addParents(ctx context.Context, child tableName, matters cascade) error {
	definition := s.schema.definitions[child]
	for _, key := range foreignKeys(child, definition) {
		keyMatters := matters.everyWrite || slices.ContainsFunc(matters.onUpdate, func(column string) bool {
			return key.place(column) >= 0 || strings.Contains(definition, "GENERATED ALWAYS") // the column may be computed from the key
		})
		found := cascade{onDelete: key.has("DELETE CASCADE") && (matters.onDelete || matters.everyWrite) || key.has("DELETE SET") && keyMatters}
		if keyMatters && (key.has("UPDATE CASCADE") || key.has("UPDATE SET")) {
			found.onUpdate = key.parentColumns
		}
		if !found.onDelete && found.onUpdate == nil {
			continue
		}
		parent, err := s.schema.definition(ctx, key.parent)
		if err != nil {
			return err
		}
		found.everyWrite = strings.Contains(parent, "WITH SYSTEM VERSIONING")
		if found.source, err = s.inParent(ctx, key, matters.source); err != nil {
			return err
		}
		id := fmt.Sprint(key.parent.sql(), &found, found.source.Source)
		if s.seen[id] {
			continue
		}
		s.seen[id] = true
		s.table(key.parent).cascades = append(s.table(key.parent).cascades, found)
		if found.source.Flush {
			s.warn("%s: %s in %s flushes all these keys, because a foreign key passes it on to %s, and the log lacks that", found.source.Rule.Key, &found, key.parent, child)
		}
		if err := s.addParents(ctx, key.parent, found); err != nil {
			return err
		}
	}
	return nil
}

// inParent returns an entry with the parent's columns, if the foreign key has all that it needs and both tables spell them alike.
// Otherwise it returns one that flushes.
func (s cascadeSearch) inParent(ctx context.Context, key foreignKey, entry mapping.Typed) (mapping.Typed, error) {
	flushing := mapping.Typed{Source: entry.Flushing()}
	if entry.Flush || key.has("SET DEFAULT") || slices.ContainsFunc(entry.Columns, func(c mapping.Column) bool { return key.place(c.Name) < 0 }) {
		return flushing, nil
	}
	ofChild, childErr := s.schema.columns(ctx, key.child)
	ofParent, parentErr := s.schema.columns(ctx, key.parent)
	if err := cmp.Or(childErr, parentErr); err != nil {
		return flushing, err
	}
	moved := mapping.Typed{Source: new(*entry.Source), Types: slices.Clone(entry.Types)}
	moved.Table, moved.Columns = key.parent.String(), nil
	for i, own := range entry.Columns {
		theirs := mapping.Column{Name: key.parentColumns[key.place(own.Name)], Type: own.Type}
		childRow, parentRow := findColumn(ofChild, own.Name), findColumn(ofParent, theirs.Name)
		is := columnOf(parentRow, theirs)
		// The server compares enums and times as it stores them, so their values are equal only if their types are.
		encoded := is.typ == mapping.DateTime || childRow["data_type"] == "enum" || parentRow["data_type"] == "enum"
		switch {
		case is != columnOf(childRow, own), encoded && childRow["column_type"] != parentRow["column_type"]:
			return flushing, nil
		case is.typ == mapping.Caseless && !is.uuidSized: // the parent cafe may have the child café
			return flushing, nil
		case is.typ == mapping.Caseless:
			moved.Types[i] = mapping.UUIDOrUnknown
		}
		moved.Columns, s.table(key.parent).columns[theirs] = append(moved.Columns, theirs), is
	}
	return moved, nil
}
