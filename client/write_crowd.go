package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/turns"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// An update waits for its turn on a crowded key, and for room in a full shard. It holds no intent during either wait.

const (
	// writersPerKey is what a key begins with. With one, each commit on a hot row would wait for the round trips to the cache.
	writersPerKey = 4
	maxRoomPause  = 200 * time.Millisecond
)

// isNested reports whether a loader or a write function has called. Such an update never waits for other writers:
//
//	1: W has locked a row. 2: the writers of k wait for that row. 3: W updates k, and waits for them.
func isNested(ctx context.Context) bool { return scope.Of(ctx) != nil }

// awaitTurn waits until an update may write, behind the other updates of its keys. It returns nil for a nested update, and when the
// caller's time for retries has begun.
func (w *writePath) awaitTurn(ctx context.Context, keys []string, o *updateOptions) (_ *turns.Turn, since time.Time, _ error) {
	if isNested(ctx) {
		return nil, time.Now(), nil
	}
	turn, err := w.writers.Await(ctx, keys, o.length)
	if err != nil {
		return nil, since, fmt.Errorf("%w: the update was still waiting for other updates of its keys: %w", ErrIntentUnavailable, err)
	}
	return turn, turn.Since, nil
}

// isFull reports whether a shard had no room for an intent. Its owner is healthy, and has done nothing.
func isFull(err error) bool {
	se, ok := errors.AsType[*ServerError](err)
	return ok && strings.Contains(se.Message, protocol.TextIntentsFull)
}

// excessKeys returns how many of the intents could never be open together, because they alone fill their nodes.
func (w *writePath) excessKeys(all []pendingIntent) (excess int) {
	m := w.router.LastMap()
	if m == nil || len(m.Owners) != int(m.Shards) || !slices.ContainsFunc(all, func(b pendingIntent) bool { return isFull(b.err) }) {
		return 0
	}
	counts := make([]int, m.Shards)
	rooms := make(map[shard.Owner]protocol.IntentRoom) // of the nodes that have refused one
	for i := range all {
		id := conn.Namespace(w.o.Namespace).Shard(all[i].req.Key, m.Shards)
		counts[id]++
		if _, known := rooms[m.Owners[id]]; !known && isFull(all[i].err) {
			if room, ok := protocol.ParseIntentRoom(all[i].err.Error()); ok {
				rooms[m.Owners[id]] = room
			}
		}
	}
	for node, room := range rooms {
		var owned []int
		for id, count := range counts {
			if m.Owners[id] == node {
				owned = append(owned, count)
			}
		}
		excess += room.Excess(owned)
	}
	return excess
}

// whileFull repeats begin while a shard has no room, until a time. It calls begin at least once.
func (w *writePath) whileFull(ctx context.Context, until time.Time, begin func() error) error {
	for pauses := (routing.Backoff{}); ; {
		err := begin()
		left := time.Until(until)
		if !isFull(err) || left <= 0 || isNested(ctx) {
			return err
		}
		if !pauses.Wait(ctx, w.router, min(2*left, maxRoomPause)) {
			return fmt.Errorf("%w; then: %w", err, ctx.Err())
		}
	}
}
