package system

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// All nodes stay ready while one of them is drained, and while it gets shards again.
func TestReadyDuringDrain(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	with := process.Options{Flags: []string{"--session-ttl", longSession.String(), "--shards", "128"}}
	c := process.StartCluster(t, with, with, with)
	c.AwaitEven()
	stop := make(chan struct{})
	var polls sync.WaitGroup
	reasons := make([]error, len(c.Nodes))
	for i, p := range c.Nodes {
		polls.Go(func() { reasons[i] = pollReady(p, stop) })
	}
	drain(t, c, 1, 0)
	adminCommand(t, c, 0, "drain", `{"node":"n2","undo":true}`)
	c.AwaitEven()
	close(stop)
	polls.Wait()
	for i, reason := range reasons {
		require.NoError(t, reason, "n%d", i+1)
	}
}

// pollReady asks a node whether it is ready until it is not, or until stop is closed.
func pollReady(p *process.Process, stop <-chan struct{}) error {
	for {
		select {
		case <-stop:
			return nil
		default:
		}
		resp, err := http.Get("http://" + p.Admin + "/readyz")
		if err != nil {
			return err
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", resp.Status, body)
		}
	}
}

// A test's set-up waits for the port, as it does for memcached.
func TestTheOnlyNodeIsReadyWhenItsPortAccepts(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	addr := process.ReserveAddr(t)
	o := process.Options{DataDir: process.DataDir(t), Flags: []string{"--listen", addr, "--cluster", process.ReserveAddr(t)}}
	for _, end := range []func(*process.Process) error{(*process.Process).Stop, (*process.Process).Kill, (*process.Process).Stop} {
		p, err := process.Spawn(t, o)
		require.NoError(t, err)
		var conn net.Conn
		require.Eventually(t, func() bool {
			conn, err = net.Dial("tcp", addr)
			return err == nil
		}, patience, time.Millisecond)
		require.Equal(t, "STORED", strings.TrimSpace(send(t, conn, "set a 0 0 1\r\nx\r\n", 1)[0]))
		require.NoError(t, errors.Join(conn.Close(), end(p)))
	}
}
