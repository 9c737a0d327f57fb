package cache

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Generations lets a write outdate a group of values at the price of one key, such as all pages of a list. Each group has a name
// and a generation, which is a part of the group's values; see [Cache.DependsOn]. A write names the generation like any key, and
// all its values are then loaded again.
//
// A generation is a random value that does not expire. If the cache loses one, its values are loaded again too. Making one
// counts as a miss and a load in client.Stats. Names that differ only in case outdate each other; a name with capitals
// takes two keys for that.
type Generations struct {
	values *Cache[string, generation]
}

type generation string

// NewGenerations returns the generations whose keys have the prefix kind. No cache may have the same kind.
func NewGenerations(c *client.Client, kind string) *Generations {
	return &Generations{NewBatch(c, kind, newGenerations, TTL(base.Forever), Normalize(strings.Clone))}
}

// withLowerCase adds the names in lower case, where a reader and a writer meet whose database ignores case. The given spelling
// stays, because a follower names only that.
func withLowerCase(names ...string) []string {
	all := slices.Clip(names)
	for _, name := range names {
		if lower := strings.ToLower(name); lower != name {
			all = append(all, lower)
		}
	}
	return all
}

func newGenerations(ctx context.Context, names []string) (map[string]generation, error) {
	scope.Of(ctx).NoteOwnSnapshot() // it reads no transaction, so it need not end with a write function that fails
	made := make(map[string]generation, len(names))
	for _, name := range names {
		made[name] = generation(reserved.GenerationPrefix + rand.Text())
	}
	return made, nil
}

// Tenant returns the generations of one tenant; see [Cache.Tenant].
func (g *Generations) Tenant(name string) *Generations { return &Generations{g.values.Tenant(name)} }

// Update is [Cache.Update] for all values of a generation.
func (g *Generations) Update(ctx context.Context, name string, write client.WriteFunc, options ...client.UpdateOption) error {
	return g.values.update(ctx, g.values.name(withLowerCase(name), nil), write, options)
}

// Also is [Cache.Also] for all values of these generations.
func (g *Generations) Also(names ...string) client.UpdateOption {
	return g.values.Also(withLowerCase(names...)...)
}

// Announce is [Cache.Announce] for all values of these generations.
func (g *Generations) Announce(ctx context.Context, names ...string) error {
	return g.values.Announce(ctx, withLowerCase(names...)...)
}

// Invalidate is [Cache.Invalidate] for all values of these generations.
func (g *Generations) Invalidate(ctx context.Context, names ...string) error {
	return g.values.Invalidate(ctx, withLowerCase(names...)...)
}

// dependency is one call of DependsOn.
type dependency[K comparable] struct {
	on    *Generations
	names func(id K) []string
}

// DependsOn returns a copy of the cache whose values are loaded again when a write names one of their generations. So are its
// missing rows, and the values and pages that are made from them. names must choose only by the id, because the generations are
// read before the loader runs. A tenant's values depend on that tenant's generations, unless g has a tenant of its own.
// Generations count among the 1,024 parts of a value that is made from this one.
//
// A running service needs two deploys for it. In the first, the readers get the generations, and a higher Version for the
// sake of the values that are made from theirs. The writers still name every id. Write by generation only in the second.
func (c *Cache[K, V]) DependsOn(g *Generations, names func(id K) []string) *Cache[K, V] {
	dependent := *c
	dependent.dependencies = append(slices.Clip(c.dependencies), dependency[K]{g, names})
	dependent.setCopies() // those of c lack the generations
	if g == nil || names == nil {
		dependent.err = fmt.Errorf("%w: an argument of DependsOn is nil", client.ErrInvalid)
	} else {
		dependent.err = errors.Join(c.err, g.values.err)
	}
	return &dependent
}

// of returns the generations for the values of a tenant.
func (d *dependency[K]) of(tenant string) *Cache[string, generation] {
	if tenant == "" || d.on.values.keys.Tenant != "" {
		return d.on.values
	}
	return d.on.values.Tenant(tenant)
}

// readGenerations records the generations on which the keys depend. It must run before the loader. The other order would tie an old
// value to a new generation:
//
//	1: R queries v1. 2: W commits v2, and ends the generation. 3: R makes the next one, and fills v1 with it.
func (c *Cache[K, V]) readGenerations(ctx context.Context, keys []string, ids []K) error {
	for _, d := range c.dependencies {
		generations := d.of(c.keys.Tenant)
		partsOf, nameOf := make(map[string][]string, len(keys)), make(map[string]string)
		for i, key := range keys {
			for _, name := range withLowerCase(d.names(ids[i])...) {
				part, err := generations.key(name)
				if err != nil {
					return err
				}
				partsOf[key], nameOf[part] = append(partsOf[key], part), name
			}
		}
		err := deps.RecorderOf(ctx).ReadFirst(ctx, partsOf, func(ctx context.Context, parts []string) error {
			names := make([]string, len(parts))
			for i, part := range parts {
				names[i] = nameOf[part]
			}
			_, err := generations.GetMany(ctx, names)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkGenerations rejects a hit that a write of its generations would not reach, because another release has stored it.
func (c *Cache[K, V]) checkGenerations(id K, hit *base.Value) (err error) {
	defer recovered(&err)
	list, _, _ := reserved.SplitParts(hit.Flags, hit.Data)
	for _, d := range c.dependencies {
		generations := d.of(c.keys.Tenant)
		for _, name := range withLowerCase(d.names(c.normal(id))...) {
			if _, has := parts.Find(list, generations.Key(name)); !has {
				return errors.New("the cached value was stored without one of its generations")
			}
		}
	}
	return nil
}
