package follow

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Mapping is what is followed, whatever the database.
type Mapping struct {
	Namespace  string
	Tables     []string // the names and patterns for cached queries
	ByIndex    []string // those that an installation gives REPLICA IDENTITY FULL, if an index needs it
	Sources    []*mapping.Source
	Unfollowed []*mapping.Rule // the rules without from
}

// Prefixes returns those of all followed keys.
func (m *Mapping) Prefixes() []string {
	all := PrefixesOf(m.Sources)
	if m.HasMarkers() {
		all = distinct(append(all, m.Namespace+sqldeps.Prefix))
	}
	return all
}

// HasMarkers reports whether the mapping is for cached queries. The follower then invalidates markers for all tables that it follows.
func (m *Mapping) HasMarkers() bool { return len(m.Tables) > 0 }

// Installed returns the entries of the rules, after an installation has made some of them flush.
func (m *Mapping) Installed(flushing []string) []*mapping.Source {
	all := slices.Clone(m.Sources)
	for i, s := range all {
		if slices.Contains(flushing, s.String()) {
			all[i] = s.Flushing()
		}
	}
	return all
}

// PrefixesOf returns those of the keys of some entries.
func PrefixesOf(sources []*mapping.Source) (all []string) {
	for _, s := range sources {
		all = append(all, s.Prefixes...)
	}
	return distinct(all)
}

func distinct[T cmp.Ordered](list []T) []T {
	slices.Sort(list)
	return slices.Compact(list)
}

// Describe returns the mapping as the cluster stores it, for the database with an identity. Its hash covers flushing, so the cluster refuses the
// proofs of a follower that does not know of that.
func (m *Mapping) Describe(database string, flushing []string) api.Mapping {
	described := api.Mapping{Namespace: m.Namespace, Prefixes: m.Prefixes(), Database: database}
	var rules []string
	for _, s := range m.Installed(flushing) {
		rules = append(rules, s.String())
		if s.Tag != "" {
			described.Tagged = distinct(append(described.Tagged, s.Prefixes...))
		}
	}
	for _, pattern := range m.Tables {
		rules = append(rules, fmt.Sprintf("tables %q", pattern))
	}
	described.Rules = fmt.Sprintf("%.12x", sha256.Sum256([]byte(strings.Join(distinct(rules), "\n"))))
	return described
}

// AnnouncementKey returns that of cached queries, with the namespace.
func (m *Mapping) AnnouncementKey() string { return m.Namespace + sqldeps.AnnouncementKey }
