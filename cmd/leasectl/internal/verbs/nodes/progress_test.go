package nodes

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/server/admin/api"
)

// A shard takes ten minutes at 5 MiB/s, unless something happens after five.
func TestProgress(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*api.Node) error
		took  time.Duration
		err   string
	}{
		"complete":       {func(*api.Node) error { return nil }, 10 * time.Minute, ""},
		"counters reset": {func(n *api.Node) error { n.Moves.Sent.Bytes -= 1500 << 20; return nil }, 10 * time.Minute, ""},
		"stalled":        {func(n *api.Node) error { n.Moves.Sent = nil; return nil }, 6 * time.Minute, "for 1m0s: see"},
		"no reply":       {func(*api.Node) error { return errors.New("gone") }, 6 * time.Minute, "for 1m0s: gone"},
		"undone":         {func(n *api.Node) error { n.Draining = false; return nil }, 5 * time.Minute, "was undone"},
	} {
		bubble.Test(t, func(t *testing.T) {
			var out strings.Builder
			began := time.Now()
			p := progress{out: &out, last: map[string]api.Sent{"n1": {}}, fetch: func(_ context.Context, all *api.Nodes) error {
				polls := int64(time.Since(began) / cli.PollInterval)
				all.Leader, all.Nodes = "n1", []api.Node{{ID: "n1", Draining: true, Shards: 1 - polls/3000, Moves: &api.Moves{Sent: &api.Sent{Values: polls, Bytes: polls << 20}}}}
				if polls > 1500 {
					return c.event(&all.Nodes[0])
				}
				return nil
			}}
			if err := p.follow(t.Context(), leftToDrain("n1")); c.err == "" {
				require.NoError(t, err, name)
				require.Contains(t, p.total(), "2.9 GiB", name)
			} else {
				require.ErrorContains(t, err, c.err, name)
			}
			require.Equal(t, c.took, time.Since(began).Round(time.Second), name)
			require.Equal(t, "shards left: 1; 10 values and 10.0 MiB sent, 5.0 MiB/s", strings.Split(out.String(), "\n")[1], name)
		})
	}
}
