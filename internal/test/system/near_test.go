package system

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// takeCopy stores k at its owner, takes a copy, and returns the earliest time at which a writer may have its reply.
func takeCopy(t *testing.T, p *process.Process) time.Time {
	c := dial(t, p.Listen)
	require.Equal(t, "STORED", send(t, c, "set k 0 0 2\r\nv0\r\n", 1)[0])
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		holder := "h" + strings.Fields(send(t, c, "ln test N\r\n", 2)[0])[2][1:]
		copied := strings.HasPrefix(send(t, c, "lg k "+holder+"\r\n", 1)[0], "HD N")
		end := time.Now().Add(shard.NearWait)
		if renewed := send(t, c, "ln test a1 N "+holder+"\r\n", 2)[0]; copied && strings.HasSuffix(renewed, " c1 e50") {
			return end
		}
		require.Less(t, time.Since(began), time.Minute, "no copy is granted")
	}
}

// H7a: 1 The shard moves to B. 2 B knows no copy, and answers W. 3 C reads v0.
func TestSchedule_H7a_NearCopyAfterMove(t *testing.T) {
	t.Parallel()
	c := process.StartCluster(t, process.Options{Flags: []string{"--shards", "16"}}, process.Options{})
	c.AwaitEven()
	id, from := int(shard.Of([]byte("k"), 16)), 1
	owned, err := c.Owned(0, 0)
	require.NoError(t, err)
	if slices.Contains(owned, id) {
		from = 0
	}
	end := takeCopy(t, c.Nodes[from])
	status, reply := postAdmin(t, c.Nodes[from], "move", fmt.Sprintf(`{"shard": %d, "node": "n%d"}`, id, 2-from))
	require.Equal(t, http.StatusOK, status, reply)
	require.Contains(t, sendTo(t, c.Nodes[1-from], "ld k"), "HD L")
	require.Negative(t, time.Until(end))
}

// H7b is H7a with the node's next process as B.
func TestSchedule_H7b_NearCopyAfterRestart(t *testing.T) {
	t.Parallel()
	o := process.Options{DataDir: process.DataDir(t)}
	p := process.Start(t, o)
	for _, stop := range []func(*process.Process) error{(*process.Process).Kill, (*process.Process).Stop} {
		end := takeCopy(t, p)
		require.NoError(t, stop(p))
		p = process.Start(t, o)
		require.Contains(t, sendTo(t, p, "ld k"), "HD L")
		require.Negative(t, time.Until(end))
	}
}
