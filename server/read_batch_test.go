package server

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// pipelinedReads returns reads of the keys and their replies.
func pipelinedReads(keys []string, value func(string) string) (ask, want string) {
	var a, w strings.Builder
	for i, key := range keys {
		v := value(key)
		switch i % 3 {
		case 0:
			fmt.Fprintf(&a, "get %s\n", key)
			fmt.Fprintf(&w, "VALUE %s 0 %d\n%s\nEND\n", key, len(v), v)
		case 1:
			fmt.Fprintf(&a, "mg %s v O%d\n", key, i)
			fmt.Fprintf(&w, "VA %d O%d\n%s\n", len(v), i, v)
		default:
			fmt.Fprintf(&a, "mg none%s v q\n", key)
		}
	}
	return a.String(), w.String()
}

func storeAll(t *testing.T, p *testClient, keys []string, value func(string) string) {
	for _, key := range keys {
		v := value(key)
		require.Equal(t, "STORED\n", p.exchange(fmt.Sprintf("set %s 0 0 %d\n%s\n", key, len(v), v)))
	}
}

func valueOf(key string) string { return "value of " + key }

func TestReadsAreSentInBatches(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes, m := startIntercepted(t, 2, loops)
		p := dial(t, nodes[0].Server)
		keys := keysOf("k", 1, 2, 300)
		for _, value := range []func(string) string{
			valueOf,
			func(key string) string { return strings.Repeat(key, 900) }, // the owner replies in parts
		} {
			storeAll(t, p, keys, value)
			ask, want := pipelinedReads(keys, value)
			before := m.calls.Load()
			require.Equal(t, want, p.exchange(ask))
			if len(want) < 64<<10 {
				require.Less(t, m.calls.Load()-before, int32(50))
			}
		}
		// Other requests between the reads keep their order.
		require.Equal(t, "STORED\n", p.exchange(fmt.Sprintf("set %s 0 0 1\na\n", keys[0])))
		got := p.exchange(fmt.Sprintf("get %[1]s\nmn\nget %[1]s\nset %[1]s 0 0 1\nb\nget %[1]s\nflush_all\nget %[1]s\nmg %[1]s v\n", keys[0])[:])
		require.Equal(t, fmt.Sprintf("VALUE %s 0 1\na\nEND\n", keys[0]), got)
		p.expect(fmt.Sprintf("VALUE %s 0 1", keys[0]), "a", "END", "STORED", fmt.Sprintf("VALUE %s 0 1", keys[0]), "b", "END", "OK", "END", "EN", "MN")
	})
}

// If a batch is lost, rejected or moved, its keys are requested again.
func TestFailedReadBatchIsRetried(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes, m := startIntercepted(t, 3, loops)
		p := dial(t, nodes[0].Server)
		keys := keysOf("k", 1, 3, 120)
		storeAll(t, p, keys, valueOf)
		ask, want := pipelinedReads(keys, valueOf)
		for name, f := range map[string]func(c internode.Call, n int32) (bool, error){
			"lost": func(c internode.Call, n int32) (bool, error) { go c.Done(nil, true, errLost); return n == 1, nil },
			"moved": func(c internode.Call, n int32) (bool, error) {
				go c.Done(nil, false, internode.ErrMoved)
				return true, nil
			},
			"not sent": func(c internode.Call, n int32) (bool, error) { return true, internode.ErrUnreachable },
		} {
			var n atomic.Int32
			act := func(c internode.Call) (bool, error) {
				if n.Add(1)%3 != 1 {
					return false, nil
				}
				return f(c, 1)
			}
			m.intercept.Store(&act)
			require.Equal(t, want, p.exchange(ask), name)
		}
		// If all calls fail, each request has its own miss.
		act := func(c internode.Call) (bool, error) { go c.Done(nil, true, internode.ErrDeadline); return true, nil }
		m.intercept.Store(&act)
		require.Equal(t, strings.Repeat("END\n", 100), p.exchange(strings.Repeat("get "+keys[0]+"\n", 100)))
		none := func(internode.Call) (bool, error) { return false, nil }
		m.intercept.Store(&none)

		// A shard moves while its keys are read.
		id := shard.Of([]byte(keys[50]), 16)
		nodes[1].Host().Close(id)
		require.NoError(t, nodes[2].Host().Open(id, owner.Start{Epoch: 6}))
		go func() {
			time.Sleep(20 * time.Millisecond)
			for _, n := range nodes {
				_ = n.Host().Route(mapOf(2, nodes, func(s shard.ID) int {
					if s == id {
						return 2
					}
					return int(s) % 3
				}))
			}
		}()
		left := keys[:0:0]
		var gone strings.Builder
		for _, key := range keys {
			if shard.Of([]byte(key), 16) != id {
				left = append(left, key)
				fmt.Fprintf(&gone, "VALUE %s 0 %d\n%s\n", key, len(valueOf(key)), valueOf(key))
			}
			gone.WriteString("END\n")
		}
		require.NotEmpty(t, left)
		require.Equal(t, gone.String(), p.exchange("get "+strings.Join(keys, "\nget ")+"\n"))
		require.Eventually(t, func() bool { return nodes[0].budget.Used() == 0 }, time.Minute, time.Millisecond)
	})
}
