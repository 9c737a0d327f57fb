package access

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestGuessesOfOneAddressDoNotDelayAnother(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d, _ := directory(t, "")
		follow(t, d, reader(cheap("right")))
		guesser := Source("10.0.0.1:1")
		endFirst, _ := d.hashing.Await(t.Context(), guesser)
		ctx, disconnect := context.WithCancel(t.Context())
		defer disconnect()
		for range 3 {
			go func() { // a hash that lasts
				if done, ok := d.hashing.Await(ctx, guesser); ok {
					<-ctx.Done()
					done()
				}
			}()
		}
		synctest.Wait()
		result := make(chan *Identity, 1)
		go func() { result <- d.LogIn(ctx, ann("10.0.0.2", "right")) }()
		synctest.Wait()
		require.Empty(t, result, "one hash at a time")
		endFirst()
		synctest.Wait()
		require.Len(t, result, 1)
		require.NotNil(t, <-result)

		for i := range 3 {
			go d.LogIn(ctx, ann(fmt.Sprint("10.0.1.", i), "wrong"))
		}
		disconnect()
		synctest.Wait()
		require.Empty(t, d.hashing.queues)
	})
}
