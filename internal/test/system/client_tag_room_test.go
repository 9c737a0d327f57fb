package system

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestClientMakesRoomForTags: writers by tag have died, and only the shards of one node still have their doubts. The client
// recovers, whether that is the node which gets its request or the other.
func TestClientMakesRoomForTags(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	with := process.Options{Flags: faultFlags("--session-ttl", longSession.String())}
	c := process.StartCluster(t, with, with)
	c.AwaitEven()
	a := newApp(t, newSource(faultShards), nil, c.Listen(0))
	a.awaitMap(t, c, keysOf("f", 1, all(faultShards)...))
	ask := func(format string, args ...any) string {
		conn := dial(t, c.Listen(0)) // one for each request, because only the first line of the reply is read
		defer conn.Close()
		return send(t, conn, fmt.Sprintf(format+"\r\n", args...), 1)[0]
	}
	for fenced := range 2 {
		for i := range 16 {
			c.Await("an intent on a tag", func() error {
				if reply := ask("lw dead%d G F Uround%d e500", i, fenced); !strings.HasPrefix(reply, "VA") {
					return fmt.Errorf("got %q", reply)
				}
				return nil
			})
		}
		time.Sleep(500 * time.Millisecond)
		shards, err := c.Owned(fenced, 0)
		require.NoError(t, err)
		for _, key := range keysOf("f", 1, shards...) {
			token := tokenOf(t, ask("ld %s", key))
			a.source.fenceAt(key, token)
			require.Equal(t, "HD", ask("lf %s L%d", key, token))
		}
		before := a.Stats().Fences
		require.NoError(t, a.updateTag(t.Context(), "all", []string{"f1"}, false))
		require.EqualValues(t, faultShards, a.Stats().Fences-before)
	}
}
