package postgres

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// What an installation must remember is in the comment of its publication, as one list in JSON. This is a stored format. 0.4.0
// knows only the former identities, and takes the other entries for those of tables that do not exist.

// formerIdentity is a replica identity that an installation has replaced by FULL.
type formerIdentity struct {
	Schema string `json:"schema,omitempty"`
	Table  string `json:"table,omitempty"`
	Index  string `json:"index,omitempty"` // empty: the default
}

// resolvedName is the table that a name of the mapping meant to the installing role. The follower's role may have another search path.
type resolvedName struct {
	Name string    `json:"name,omitempty"`
	Is   [2]string `json:"is,omitzero"` // its schema and name
}

type commentEntry struct {
	formerIdentity
	resolvedName
	Markers bool     `json:"markers,omitempty"` // the mapping has tables
	Flush   string   `json:"flush,omitempty"`   // the String of an entry that is not exact; see checkRules
	Path    []string `json:"path,omitempty"`    // the schemas in which the installing role finds the names in the queries of rules
}

func (p *publication) hasMarkers() bool {
	return slices.ContainsFunc(p.entries(), func(e commentEntry) bool { return e.Markers })
}

func (p *publication) entries() (list []commentEntry) {
	_ = json.Unmarshal([]byte(p.comment), &list) // under another comment the identities stay FULL, and names are resolved anew
	return list
}

func (p *publication) flushing() (list []string) {
	for _, e := range p.entries() {
		if e.Flush != "" {
			list = append(list, e.Flush)
		}
	}
	return list
}

func (p *publication) searchPath() (schemas []string) {
	for _, e := range p.entries() {
		schemas = append(schemas, e.Path...)
	}
	return schemas
}

func (p *publication) formerIdentities() (list formerIdentities) {
	for _, e := range p.entries() {
		if e.Table != "" {
			list = append(list, e.formerIdentity)
		}
	}
	return list
}

func (p *publication) resolvedNames() map[string][2]string {
	names := make(map[string][2]string)
	for _, e := range p.entries() {
		if e.Name != "" {
			names[e.Name] = e.Is
		}
	}
	return names
}

// commentOf returns the same text for the same entries in any order. It has no dollar sign.
func commentOf(former formerIdentities, names []resolvedName, markers bool, flushing, path []string) string {
	list := []commentEntry{}
	if markers {
		list = append(list, commentEntry{Markers: true})
	}
	if len(path) > 0 {
		list = append(list, commentEntry{Path: path})
	}
	for _, entry := range flushing {
		list = append(list, commentEntry{Flush: entry})
	}
	for _, f := range former {
		list = append(list, commentEntry{formerIdentity: f})
	}
	for _, n := range names {
		list = append(list, commentEntry{resolvedName: n})
	}
	slices.SortStableFunc(list, func(a, b commentEntry) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Table, b.Table), cmp.Compare(a.Flush, b.Flush))
	})
	text, _ := json.Marshal(list) // only strings
	return strings.ReplaceAll(string(text), "$", `\u0024`)
}

type formerIdentities []formerIdentity

// of returns the identity that a table had, if an installation has made it FULL and it still is.
func (list formerIdentities) of(t *layout) (identity, bool) {
	for _, was := range slices.Backward(list) {
		switch {
		case was.Schema != t.Schema || was.Table != t.Name || t.current() != byAllColumns:
		case was.Index != "":
			return byIndex(was.Index), true
		default:
			return byPrimaryKey, true
		}
	}
	return identity{}, false
}
