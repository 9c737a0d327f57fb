package cache

import (
	"context"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// The key of an id such as pgtype.Text also spells its field Valid, as in word:ann,true. A follower names word:ann, so the value
// would stay. Only the key of a pgtype.UUID is one that followers name too.

// mayBeFollowed reports whether the ids have a nullable field, and the cache may depend on a follower's rule. isCertain is false if
// no node has sent the shard map.
func (c *Cache[K, V]) mayBeFollowed(ctx context.Context) (may, isCertain bool) {
	if c.keys.Nullable == nil && !c.keys.HasNullableUUID || c.marked {
		return false, true
	}
	isFollowed, isCertain := hook.Of(c.client).Plain.IsFollowed(ctx, c.keys.Prefix())
	return isFollowed || !isCertain, isCertain
}

// guardNullable keeps a read from values that no rule would invalidate. It returns an error only for a strict client.
func (c *Cache[K, V]) guardNullable(ctx context.Context, read *hook.Read) error {
	may, isCertain := c.mayBeFollowed(ctx)
	switch {
	case !may:
	case !isCertain:
		read.Plan = admission.Bypass
	case c.keys.Nullable == nil:
		read.NeedsRule = true
	default:
		read.Plan = admission.Bypass
		deps.RecorderOf(ctx).Uncache()
		return c.warn(warning.NullableID, c.keys.Nullable)
	}
	return nil
}
