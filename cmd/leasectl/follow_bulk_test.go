//go:build !race

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A transaction that changes more keys than the follower can queue is still invalidated key by key,
// without a flush. This test is left out under the race detector, where a busy machine can take
// longer for these invalidations than the follower waits for them.
func TestFollowerInvalidatesAHugeTransactionWithoutAFlush(t *testing.T) {
	w := newFollowedWorld(t)
	f := w.start()
	const first, last = 3, 100_000
	awaitHit(w, w.products, first, noRow)
	awaitHit(w, w.products, last, noRow)

	w.exec("INSERT INTO product SELECT n, 'bulk', 1 FROM generate_series($1::int, $2::int) n", first, last)

	awaitHit(w, w.products, first, 1)
	awaitHit(w, w.products, last, 1)
	require.Equal(t, 1, strings.Count(f.String(), "flushed"), "only at the start")
}
