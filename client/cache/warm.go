package cache

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client"
)

// Warm reads ids into the cache, at most rate ids per second. It calls progress, if given, with the number of ids that
// are done. After an error, call Warm with ids[done:] to continue.
func (c *Cache[K, V]) Warm(ctx context.Context, ids []K, rate int, progress ...func(done int)) error {
	if rate <= 0 {
		return fmt.Errorf("%w: the rate must be positive, but is %d", client.ErrInvalid, rate)
	}
	done := 0
	for part := range slices.Chunk(ids, max(rate/10, 1)) {
		began := time.Now()
		if _, err := c.getMany(ctx, part, true); err != nil {
			return err
		}
		done += len(part)
		for _, call := range progress {
			call(done)
		}
		took := time.Duration(len(part)) * time.Second / time.Duration(rate)
		if done == len(ids) {
			break
		}
		select {
		case <-time.After(took - time.Since(began)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
