package cache

import (
	"context"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/keyformat"
	"github.com/leasecache/leasecache/protocol"
)

// Flush drops all values of this kind, of all tenants, also if it is called on the cache of one tenant. See
// [client.Client.FlushPrefix] for its cost. It is remembered and repeated as InvalidateTag is.
func (c *Cache[K, V]) Flush(ctx context.Context) error {
	if c.err != nil {
		return c.err
	}
	var prefixes []string
	for _, separator := range keyformat.KindSeparators {
		prefixes = append(prefixes, c.keys.Kind+string(separator))
	}
	return hook.Of(c.client).Invalidate(ctx, hook.Invalidation{Verb: protocol.VerbLP}, prefixes...)
}
