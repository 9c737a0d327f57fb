package server

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// unavailableReasons returns the counters above zero.
func unavailableReasons(s *Server) map[string]uint64 {
	all := s.Snapshot().Unavailable
	for name, n := range all {
		if n == 0 {
			delete(all, name)
		}
	}
	return all
}

// Each rejected request counts once, with its reason.
func TestUnavailableReasons(t *testing.T) {
	t.Parallel()
	m := &callInterceptor{}
	nodes := startNodes(t, 2, 2, func(c *Config) {
		m.install(c)
		c.forwardTimeout = forward.DefaultTimeout / 4 // some requests are retried until the deadline
	})
	p := dial(t, nodes[0].Server)
	keys := keysOf("k", 1, 2, 6)
	rejected := 0
	for _, of := range []struct {
		err  error
		sent bool
		want string
	}{
		{fmt.Errorf("n2: %w", internode.ErrUnreachable), false, "owner_gone"},
		{errLost, true, "owner_gone"},
		{fmt.Errorf("n2: %w", internode.ErrDeadline), true, "owner_silent"},
		{internode.ErrMoved, false, "moving"},
		{fmt.Errorf("%w: n2", internode.ErrBusy), false, "over_capacity"},
		{route.ErrUnknown, true, "no_session"},
		{internode.ErrClosed, false, "stopping"},
	} {
		act := func(c internode.Call) (bool, error) {
			if !of.sent {
				return true, of.err
			}
			go c.Done(nil, true, of.err)
			return true, nil
		}
		m.intercept.Store(&act)
		before := unavailableReasons(nodes[0].Server)[of.want]
		requests := []string{"lg " + keys[0], "gat 5 " + keys[1] + " " + keys[2], "set " + keys[3] + " 0 0 1\nx", "lw " + keys[4] + " F", "delete " + keys[5]}
		got := p.exchange(strings.Join(requests, "\n") + "\n")
		require.Equal(t, len(requests), strings.Count(got, "SERVER_ERROR unavailable: "), "%v: %s", of.err, got)
		require.Equal(t, before+uint64(len(requests)), unavailableReasons(nodes[0].Server)[of.want], "%v: %v", of.err, unavailableReasons(nodes[0].Server))
		rejected += len(requests)
	}
	total := uint64(0)
	for _, n := range unavailableReasons(nodes[0].Server) {
		total += n
	}
	require.Equal(t, uint64(rejected), total)
	require.Empty(t, unavailableReasons(nodes[1].Server))

	// The reasons of this node's own shards.
	was := unavailableReasons(nodes[1].Server)
	require.Empty(t, was)
	own := dial(t, nodes[1].Server)
	id := shard.Of([]byte(keys[0]), 16)
	nodes[1].Host().Close(id)
	require.Contains(t, own.exchange("set "+keys[0]+" 0 0 1\nx\n"), "SERVER_ERROR unavailable: ")
	require.Equal(t, map[string]uint64{"moving": 1}, unavailableReasons(nodes[1].Server))
	require.NoError(t, nodes[1].Host().Route(mapOf(2, nodes, func(of shard.ID) int {
		if of == id {
			return int(shard.NoOwner)
		}
		return int(of) % 2
	})))
	require.Contains(t, own.exchange("get "+keys[0]+"\nlt tag\n"), "has no owner at present")
	require.Equal(t, map[string]uint64{"moving": 1, "no_owner": 2}, unavailableReasons(nodes[1].Server))
	nodes[1].Host().Lapse(1)
	other := keysOf("other", 1, 2, 20)
	for _, key := range other {
		if shard.Of([]byte(key), 16) != id {
			require.Contains(t, own.exchange("set "+key+" 0 0 1\nx\n"), "does not serve it yet")
			require.Equal(t, "END\n", own.exchange("get "+key+"\n"))
			break
		}
	}
	require.Equal(t, map[string]uint64{"moving": 1, "no_owner": 2, "no_session": 2}, unavailableReasons(nodes[1].Server))
}

// Requests do not wait until a session expires, for one key, several keys or all shards. They
// wait longer for a shard that is being moved.
func TestOwnerLookupIsShort(t *testing.T) {
	t.Parallel()
	nodes, m := startIntercepted(t, 2, 2)
	p := dial(t, nodes[0].Server)
	keys := keysOf("k", 1, 2, 2)
	gone := func(internode.Call) (bool, error) {
		return true, fmt.Errorf("%w: n2", internode.ErrUnreachable)
	}
	for _, request := range []string{"get " + keys[0], "mg " + keys[0] + " v", "set " + keys[0] + " 0 0 1\nx", "get " + strings.Join(keys, " "), "lt tag", "flush_all"} {
		m.intercept.Store(&gone)
		began, before := time.Now(), m.calls.Load()
		want := cmp.Or(map[byte]string{'g': "END\n", 'm': "EN\n"}[request[0]], "SERVER_ERROR unavailable: ")
		require.Contains(t, p.exchange(request+"\n"), want, request)
		require.Less(t, m.calls.Load()-before, int32(8), "it stops retrying: %s", request)
		require.GreaterOrEqual(t, time.Since(began), 100*time.Millisecond, "a map may be on its way")

		var back atomic.Bool
		moving := func(c internode.Call) (bool, error) {
			if back.Load() {
				return false, nil
			}
			go c.Done(nil, false, internode.ErrMoved)
			return true, nil
		}
		m.intercept.Store(&moving)
		time.AfterFunc(3*(100*time.Millisecond), func() { back.Store(true) })
		require.NotContains(t, p.exchange(request+"\n"), "SERVER_ERROR", request)
	}
}

// A stopping node closes its port before all other nodes have the newest map.
func TestMapThatArrivesAfterAPortClosed(t *testing.T) {
	t.Parallel()
	nodes, m := startIntercepted(t, 2, 2)
	p := dial(t, nodes[0].Server)
	key := keysOf("k", 1, 2, 1)[0]
	id := shard.Of([]byte(key), 16)
	gone := func(internode.Call) (bool, error) { return true, internode.ErrUnreachable }
	m.intercept.Store(&gone)
	time.AfterFunc(40*time.Millisecond, func() {
		_ = nodes[0].Host().Open(id, owner.Start{Epoch: 6})
		_ = nodes[0].Host().Route(mapOf(2, nodes, func(s shard.ID) int {
			if s == id {
				return 0
			}
			return int(s) % 2
		}))
	})
	require.Equal(t, "END\n", p.exchange("get "+key+"\n"))
	require.Empty(t, unavailableReasons(nodes[0].Server))
}
