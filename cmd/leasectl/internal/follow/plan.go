package follow

import (
	"context"
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Plan has the statements that install or uninstall a mapping. Making it changes nothing.
type Plan struct {
	// Statements have their own limits and guards, so an administrator can run them in place of Execute.
	Statements  []string
	Transaction bool        // they are for one
	Notes       []string    // for the operator
	Mapping     api.Mapping // for the cluster
	Installs    string      // what the statements make, for a message

	Execute func(context.Context) error
	Close   func()
}

// Note adds one.
func (p *Plan) Note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// DescribeKeys tells the cluster and the operator how the keys of a mapping are spelled. sources are all its entries.
func (p *Plan) DescribeKeys(m *Mapping, sources []mapping.Typed) {
	for _, r := range m.Unfollowed {
		p.Mapping.Ignored = append(p.Mapping.Ignored, r.KeyPattern(m.Namespace))
	}
	for _, s := range sources {
		for i, c := range s.Columns {
			if how := s.Normalize(i); how != "" {
				p.Note("%s: %s.%s is %s, so the program must name its values %s", s.Rule.Key, s.Table, c.Name, s.Types[i], how)
			}
		}
		// An entry that names keys knows their spelling, which one with a tag or a flush does not.
		if s.NamesKeys() || !slices.ContainsFunc(sources, func(other mapping.Typed) bool { return other.Rule == s.Rule && other.NamesKeys() }) {
			p.Mapping.Keys = distinct(append(p.Mapping.Keys, s.KeyPattern()))
		}
	}
}
