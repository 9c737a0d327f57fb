package cache

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/keyformat"
	"github.com/leasecache/leasecache/protocol"
)

// Tenant returns the cache of one tenant, which has its own keys and tags. Loaders and write functions get the tenant's
// name from TenantOf.
func (c *Cache[K, V]) Tenant(name string) *Cache[K, V] {
	own := *c
	if own.err == nil {
		own.keys, own.err = c.keys.Of(name)
		raise(&c.use.hasTenants)
	}
	return &own
}

type tenantKey struct{}

// withTenant puts the cache's tenant into a context for its loader. It also sets an empty name, as ctx may have that of another cache
// whose loader has called.
func (c *Cache[K, V]) withTenant(ctx context.Context) context.Context {
	return context.WithValue(ctx, tenantKey{}, c.keys.Tenant)
}

// TenantOf returns the name of the tenant for which a Cache calls a loader or a write function. It is empty for a cache without
// one, unless Also names the values of one tenant. It is empty, and warns, in an update that names a tenant only by Key or Tag.
func TenantOf(ctx context.Context) string {
	switch tenant := ctx.Value(tenantKey{}).(type) {
	case string:
		return tenant
	case lostTenant:
		_ = tenant.u.warn(warning.NoTenant, tenant.of, errors.New("cache.TenantOf is empty in this update")) // nothing can return it
	}
	return ""
}

// lostTenant stands for the tenant in an update that names the values of one, but does not carry it.
type lostTenant struct {
	u  *update
	of *name
}

// setTenant finds the tenant of an update, and returns the context for TenantOf. The names from typed on were given as keys.
func (u *update) setTenant(ctx context.Context, names []*name, typed int) context.Context {
	if len(names) > 0 && names[0].leads {
		ctx = context.WithValue(ctx, tenantKey{}, names[0].tenant)
	}
	i := slices.IndexFunc(names, func(n *name) bool { return n.tenant != "" })
	if i < 0 {
		return ctx
	}
	first := names[i]
	if first.leads || !slices.ContainsFunc(names, func(n *name) bool { return n.tenant != "" && n.tenant != first.tenant }) {
		u.tenant = first.tenant
	}
	switch outer, _ := ctx.Value(tenantKey{}).(string); {
	case first.leads, i < typed && len(first.ids) > 0 && u.tenant != "":
		return context.WithValue(ctx, tenantKey{}, u.tenant)
	case outer == "":
		return context.WithValue(ctx, tenantKey{}, lostTenant{u, first})
	}
	return ctx
}

// tenantsOf returns the tenants whose values a name stands for. The empty one has the values without a tenant.
func (u *update) tenantsOf(n *name) []string {
	var missed error
	switch hashed := len(n.ids) > 0 && keyformat.IsHashed(n.ids[0]); {
	case n.tenant != "", len(n.ids)+len(n.tags) == 0:
	case hashed && (u.tenant != "" || n.use.hasTenants.Load()):
		missed = errors.New("a long key does not show its tenant")
	case hashed:
	case u.tenant != "" && len(n.tags) > 0 && 2*u.tags > protocol.MaxTagIntents:
		missed = errors.New("the update has too many tags to add those of its tenant")
	case u.tenant != "":
		return []string{"", u.tenant}
	case len(n.ids) > 0 && n.use.onlyTenants(), len(n.tags) > 0 && u.s.onlyTenantsHaveTags(n.use):
		missed = errors.New("the program reads such values only through Cache.Tenant")
	}
	if missed != nil {
		_ = u.warn(warning.NoTenant, n, missed) // the write may be right, so even a strict client goes on
	}
	return []string{n.tenant}
}

// kindUse is how the caches of one client use a kind.
type kindUse struct {
	kind    string // escaped
	values  *deps.Kind
	payoff  *admission.Kind
	benefit local.Benefit

	hasTenants, readWithoutTenant, tagged, normalized atomic.Bool

	lowerID atomic.Pointer[func(id string) (string, []string)] // see typed.Keys.LowerID; nil if the ids have no text
	yields  atomic.Pointer[yields]
}

func (k *kindUse) noteRead(tenant string) {
	if tenant == "" {
		raise(&k.readWithoutTenant)
	}
}

func (k *kindUse) onlyTenants() bool { return k.hasTenants.Load() && !k.readWithoutTenant.Load() }

// onlyTenantsHaveTags is onlyTenants for a tag, which reaches all kinds. The tag was named through own.
func (s *resolver) onlyTenantsHaveTags(own *kindUse) bool {
	if own.tagged.Load() {
		return own.onlyTenants()
	}
	only := own.onlyTenants()
	for _, use := range s.kinds.Range {
		if use := use.(*kindUse); use.tagged.Load() {
			if use.readWithoutTenant.Load() {
				return false
			}
			only = only || use.hasTenants.Load()
		}
	}
	return only
}

// raise sets a flag. It writes only once, because every read passes here.
func raise(flag *atomic.Bool) {
	if !flag.Load() {
		flag.Store(true)
	}
}
