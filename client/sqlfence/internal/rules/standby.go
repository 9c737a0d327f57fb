package rules

import (
	"context"
	"errors"
	"time"
)

// DropStandbys closes a pool's connections to standbys, after a server has refused a write as read-only. After a switchover, a pool
// that only writes would keep its connections to the former primary for ever. A loader's transaction closes such a connection, so this
// runs empty ones, by read, until one reaches the primary or all idle connections had their turn. That also works for a transaction
// that the program has begun, whose connection the fence cannot name.
func DropStandbys(ctx context.Context, idle int, read func(context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for range max(1, idle) {
		if !errors.Is(read(ctx), ErrReplica) {
			return
		}
	}
}
