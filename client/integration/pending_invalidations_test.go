package integration

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
)

// TestSchedule_H16_WithoutCache_OnlyThisClientIsCutOff:
//
//	1: R fills v1. 2: W alone is cut off from the cache, and commits v2 without an intent. 3: Update returns,
//	and R still hits v1. 4: W reaches the cache again. R gets v2, although nobody calls Invalidate.
func TestSchedule_H16_WithoutCache_OnlyThisClientIsCutOff(t *testing.T) {
	t.Parallel()
	for name, outcome := range map[string]error{"committed": nil, "unknown": errors.New("the reply to COMMIT was lost")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, s, reader := newSoldShop(t)
			var link cable
			writer := n.Client(t, link.options)
			s.update(t, writer, "UPDATE product SET version = 1", product(0))
			_, cached := get(t, reader, product(0), s.load)
			require.True(t, cached)

			link.set(true)
			var report client.WithoutCache
			err := writer.Update(testCtx(t), []string{product(0)}, func(ctx context.Context, in client.Intents) error {
				_, err := s.bump(ctx, in, 0, nil)
				return errors.Join(err, outcome)
			}, client.AllowWithoutCache(&report), client.WithIntent(2*time.Second))
			require.ErrorIs(t, err, outcome)
			require.Equal(t, []string{product(0)}, report.Stale)
			v, _ := get(t, reader, product(0), fail)
			require.Equal(t, "1", v, "the hole, for as long as the outage lasts")

			link.set(false)
			require.Eventually(t, func() bool {
				v, cached := get(t, reader, product(0), s.load)
				return v == "2" && cached
			}, time.Minute, 10*time.Millisecond)
		})
	}
}
