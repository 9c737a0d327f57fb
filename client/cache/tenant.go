package cache

import "context"

// Tenant returns the cache of one tenant, which has its own keys and tags. Loaders and write functions get the tenant's
// name from TenantOf.
func (c *Cache[K, V]) Tenant(name string) *Cache[K, V] {
	own := *c
	if own.err == nil {
		own.keys, own.err = c.keys.of(name)
	}
	return &own
}

type tenantKey struct{}

// withTenant also sets an empty name, as ctx may have that of another cache whose loader has called.
func (c *Cache[K, V]) withTenant(ctx context.Context) context.Context {
	return context.WithValue(ctx, tenantKey{}, c.keys.tenant)
}

// TenantOf returns the name of the tenant for which a Cache calls a loader or a write function. It is empty for a cache without
// one, and in an update of package client.
func TenantOf(ctx context.Context) string {
	name, _ := ctx.Value(tenantKey{}).(string)
	return name
}
