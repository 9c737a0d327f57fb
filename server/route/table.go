package route

import (
	"fmt"
	"sync/atomic"

	"github.com/leasecache/leasecache/shard"
)

// Table holds the newest shard map that this node has seen. Maps are never changed, so callers may
// keep one for any time.
type Table struct {
	shards uint32
	newest atomic.Pointer[routedMap]
}

type routedMap struct {
	shards shard.Map
	self   shard.Owner // NoOwner if this node is not in it
}

// NewTable makes a Table without a map, for a cluster with this number of shards.
func NewTable(shards uint32) *Table { return &Table{shards: shards} }

// Set replaces the map by m, which must not be changed afterwards. It ignores a map that is not
// newer. node is the id of this node.
func (t *Table) Set(m shard.Map, node string) error {
	if err := m.Check(); err != nil {
		return err
	}
	if m.Shards != t.shards {
		return fmt.Errorf("%w: %d shards, this node has %d", shard.ErrMap, m.Shards, t.shards)
	}
	next := &routedMap{shards: m, self: shard.NoOwner}
	for i := range m.Nodes {
		if m.Nodes[i].ID == node {
			next.self = shard.Owner(i)
		}
	}
	for {
		old := t.newest.Load()
		if old != nil && old.shards.Version >= m.Version {
			return nil
		}
		if t.newest.CompareAndSwap(old, next) {
			return nil
		}
	}
}

// Map returns the newest map; nil if there is none, as on a node without a cluster.
func (t *Table) Map() *shard.Map {
	p := t.newest.Load()
	if p == nil {
		return nil
	}
	return &p.shards
}

// Place is the place of a shard in one map.
type Place struct {
	Node    shard.Node // without an id if the shard has no owner
	Local   bool       // this node is the owner
	Shard   shard.ID
	Version uint64 // of the map
}

// Route returns the place of a shard; false without a map.
func (t *Table) Route(id shard.ID) (Place, bool) {
	p := t.newest.Load()
	if p == nil {
		return Place{}, false
	}
	at := Place{Shard: id, Version: p.shards.Version}
	if o := p.shards.Owners[id]; o != shard.NoOwner {
		at.Node, at.Local = p.shards.Nodes[o], o == p.self
	}
	return at, true
}

// RouteHash is Route for the shard of a key with this hash.
func (t *Table) RouteHash(hash uint64) (Place, bool) { return t.Route(shard.OfHash(hash, t.shards)) }

// View is one map, for routing many keys. The zero View is that of a node which is alone.
type View struct{ routed *routedMap }

// View returns the newest map.
func (t *Table) View() View {
	if p := t.newest.Load(); p != nil && len(p.shards.Nodes) > 1 {
		return View{p}
	}
	return View{}
}

// Alone reports whether no key belongs to another node.
func (v View) Alone() bool { return v.routed == nil }

// Other returns the owner of the key with a hash if that is another node, and otherwise nil. The view must not be Alone.
func (v View) Other(hash uint64) *shard.Node {
	m := &v.routed.shards
	if o := m.Owners[shard.OfHash(hash, m.Shards)]; o != shard.NoOwner && o != v.routed.self {
		return &m.Nodes[o]
	}
	return nil
}
