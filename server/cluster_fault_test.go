package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// callInterceptor lets a test handle the calls to other nodes.
type callInterceptor struct {
	Peers
	intercept atomic.Pointer[func(internode.Call) (bool, error)] // returns true if it has handled the call
	calls     atomic.Int32

	repetitions bool // it also gets the calls that repeat undelivered removals
}

func (m *callInterceptor) Call(c internode.Call) error {
	if _, background := forward.ReadRemovals(slices.Concat(c.Payload...)); background && !m.repetitions {
		return m.Peers.Call(c)
	}
	m.calls.Add(1)
	if f := m.intercept.Load(); f != nil {
		if seen, err := (*f)(c); seen {
			return err
		}
	}
	return m.Peers.Call(c)
}

// install takes the place of the Peers of the first Config that it gets.
func (m *callInterceptor) install(c *Config) {
	if m.Peers == nil {
		m.Peers, c.Peers = c.Peers, m
	}
}

// startIntercepted is startNodes with the calls of the first node intercepted.
func startIntercepted(t *testing.T, count, loops int) ([]*node, *callInterceptor) {
	m := &callInterceptor{}
	return startNodes(t, count, loops, m.install), m
}

var errLost = errors.New("connection to n2 lost")

// A request that may have been executed is repeated only if that is safe.
func TestLostRequestsAreRepeatedIfThatIsSafe(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes, m := startIntercepted(t, 2, loops)
		p := dial(t, nodes[0].Server)
		key := keysOf("k", 1, 2, 1)[0]
		for cmd, repeated := range map[string]bool{
			"get K\n": true, "gets K\n": true, "mg K v\n": true, "lg K p\n": true, "ld K\n": true, "lc K L7\n": true, "la K L7\n": true, "lf K L7\n": true,
			"lw K F Uabc\n": true, "me K\n": true, "lease-get K\n": true, "get K K\n": true, "delete K noreply\n": true,
			"lw K F\n": false, "set K 0 0 1\nx\n": false, "add K 0 0 1\nx\n": false, "append K 0 0 1\nx\n": false, "incr K 1\n": false, "delete K\n": false,
			"touch K 1\n": false, "gat 1 K\n": false, "gat 1 K K\n": false, "cas K 0 0 1 1\nx\n": false, "ms K 1\nx\n": false, "md K\n": false, "ma K\n": false,
			"mg K N5\n": false, "mg K T5\n": false, "mg K E5\n": false, "ls K 1 L7\nx\n": false, "lease-set K 7 0 0 1\nx\n": false,
		} {
			var lost atomic.Int32
			act := func(c internode.Call) (bool, error) {
				if lost.Add(1) > 1 {
					return false, nil
				}
				go c.Done(nil, true, errLost)
				return true, nil
			}
			m.intercept.Store(&act)
			got := p.exchange(strings.ReplaceAll(cmd, "K", key))
			if repeated {
				require.Equal(t, int32(2), lost.Load(), cmd)
				require.NotContains(t, got, "unavailable", cmd)
			} else {
				require.Equal(t, int32(1), lost.Load(), cmd)
				require.Contains(t, got, "SERVER_ERROR unavailable: ", cmd)
				require.Contains(t, got, "unknown", cmd)
			}
			lost.Store(0)
			require.Empty(t, p.exchange("set "+key+" 0 0 1 noreply\nx\n"), "noreply hides it")
		}
		// Every request that was not sent is retried.
		first := true
		act := func(c internode.Call) (bool, error) {
			was := first
			first = false
			return was, internode.ErrUnreachable
		}
		m.intercept.Store(&act)
		require.Equal(t, "STORED\n", p.exchange("set "+keysOf("new", 1, 2, 1)[0]+" 0 0 1\nx\n"))
	})
}

// Requests for a shard that is being moved are retried.
func TestRequestsFollowAShard(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 3, loops, nil)
		keys := keysOf("k", 1, 3, 3)
		id := shard.Of([]byte(keys[0]), 16)
		nodes[1].Host().Close(id)
		moved := make(chan struct{})
		go func() {
			defer close(moved)
			time.Sleep(20 * time.Millisecond)
			_ = nodes[2].Host().Open(id, owner.Start{Epoch: 6})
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
		p := dial(t, nodes[0].Server)
		require.Equal(t, "STORED\n", p.exchange("set "+keys[0]+" 0 0 1\nx\n"))
		require.Equal(t, fmt.Sprintf("VALUE %s 0 1\nx\nEND\n", keys[0]), p.exchange("get "+keys[0]+"\n"))
		<-moved
		require.Contains(t, p.exchange("lm\n"), `"version":2`)

		// A parked read follows the shard to its new owner.
		key := keysOf("w", 2, 3, 1)[0]
		waits, other := dial(t, nodes[0].Server), dial(t, nodes[0].Server)
		other.lease(key)
		waits.send("lg " + key + " w60000\n")
		require.Eventually(t, func() bool { return nodes[2].owner.Stats().Parked == 1 }, time.Minute, time.Millisecond)
		home := shard.Of([]byte(key), 16)
		require.NoError(t, nodes[0].Host().Route(mapOf(3, nodes, func(s shard.ID) int {
			if s == home {
				return 0
			}
			return int(s) % 3
		})))
		require.NoError(t, nodes[0].Host().Open(home, owner.Start{Epoch: 6}))
		nodes[2].Host().Close(home)
		require.Contains(t, waits.line(), "LE L")
	})
}

func TestShardWithoutOwner(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2, 2, nil)
	key := keysOf("k", 1, 2, 1)[0]
	id := shard.Of([]byte(key), 16)
	require.NoError(t, nodes[0].Host().Route(mapOf(2, nodes, func(s shard.ID) int {
		if s == id {
			return -1
		}
		return int(s) % 2
	})))
	nodes[1].Host().Close(id)
	p := dial(t, nodes[0].Server)
	want := fmt.Sprintf("SERVER_ERROR unavailable: shard %d has no owner at present; nothing was done\n", id)
	require.Equal(t, want, p.exchange("delete "+key+"\n"))
	require.Equal(t, want, p.exchange("lg "+key+" n\n"))
	require.Contains(t, p.exchange("lt x\n"), fmt.Sprintf("SERVER_ERROR unavailable: shard %d has no owner at present; done in part, repeat it", id))
	require.Contains(t, p.exchange("gat 0 "+key+" other\n"), "SERVER_ERROR unavailable: ")
}

func TestAProbeOfAllShardsChangesNothing(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2, 2, nil)
	p := dial(t, nodes[0].Server)
	keys := []string{keysOf("k", 0, 2, 1)[0], keysOf("k", 1, 2, 1)[0]}
	for _, key := range keys {
		require.Equal(t, "HD\n", p.exchange(fmt.Sprintf("ls %s 1 L%v Gx\nv\n", key, p.lease(key))))
	}
	require.Contains(t, p.exchange("lt x p\n"), "HD")
	require.Contains(t, p.exchange("lp k p\n"), "HD")
	for _, key := range keys {
		require.Contains(t, p.exchange("get "+key+"\n"), "VALUE")
	}

	id := shard.Of([]byte(keys[1]), 16)
	require.NoError(t, nodes[0].Host().Route(mapOf(2, nodes, func(s shard.ID) int {
		if s == id {
			return -1
		}
		return int(s) % 2
	})))
	nodes[1].Host().Close(id)
	require.Contains(t, p.exchange("lp k p\n"), "SERVER_ERROR unavailable")
	require.Contains(t, p.exchange("get "+keys[0]+"\n"), "VALUE")
}

// More requests than may be outstanding, behind a parked read whose fill is one of them.
func TestDeepPipelines(t *testing.T) {
	process.NeedsTime(t)
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 2, loops, nil)
		p := dial(t, nodes[0].Server)
		wait := keysOf("w", 1, 2, 1)[0]
		token := p.lease(wait)
		keys := keysOf("k", 1, 2, 100)
		var ask strings.Builder
		fmt.Fprintf(&ask, "lg %s v w60000\n", wait)
		for n := range 20_000 {
			fmt.Fprintf(&ask, "set %s 0 0 5\n%05d\nget %s\n", keys[n%100], n, keys[n%100])
			if n == 1500 {
				fmt.Fprintf(&ask, "ls %s 1 L%s\nx\n", wait, token)
			}
		}
		go func() { _, _ = p.nc.Write([]byte(strings.ReplaceAll(ask.String(), "\n", "\r\n"))) }()
		p.expect("VA 1", "x")
		for n := range 20_000 {
			p.expect("STORED", fmt.Sprintf("VALUE %s 0 5", keys[n%100]), fmt.Sprintf("%05d", n), "END")
			if n == 1500 {
				p.expect("HD")
			}
		}
	})
}

// Connections between the nodes are cut all the time, and goroutines are delayed. Each request
// has one reply, in order, and the reply is true. A request with an unknown outcome, or without
// a reply, is executed before the client's later requests or never: see internal/peer/lane_order.go.
func TestCutConnections(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 2, loops, nil)
		nodes[1].pauses.Store(true)
		var clients sync.WaitGroup
		var stored, unknown, found atomic.Int32
		var done atomic.Bool
		for c := range 4 {
			w := &cutWriter{t: t, stored: &stored, unknown: &unknown, found: &found, p: dial(t, nodes[0].Server), key: keysOf(fmt.Sprintf("c%d", c), 1, 2, 1)[0]}
			clients.Go(func() {
				for !done.Load() && w.store() && w.read() {
				}
			})
		}
		for began := time.Now(); time.Since(began) < time.Second || unknown.Load() == 0 && time.Since(began) < 20*time.Second; {
			time.Sleep(3 * time.Millisecond)
			nodes[1].listener.cut()
		}
		done.Store(true)
		clients.Wait()
		require.NotZero(t, stored.Load())
		require.NotZero(t, unknown.Load())
		require.NotZero(t, found.Load())
		t.Logf("loops %d: %d stored, %d unknown", loops, stored.Load(), unknown.Load())
	})
}

// cutWriter is the only writer of a key. It stores growing numbers and reads them back.
type cutWriter struct {
	t             *testing.T
	p             *testClient
	key           string
	n, sure       int
	maybe         map[int]bool // numbers that may be stored instead of sure
	mayHaveFailed bool         // the node repeats the removal of a failed store, which can hit a later value

	stored, unknown, found *atomic.Int32
}

// store stores the next number, sometimes after another one with noreply.
func (w *cutWriter) store() bool {
	ask := ""
	if w.n++; w.n%4 == 0 {
		ask = fmt.Sprintf("set %s 0 0 6 noreply\n%06d\n", w.key, w.n)
		w.unsure()
		w.n++
	}
	w.p.send(ask + fmt.Sprintf("set %s 0 0 6\n%06d\n", w.key, w.n))
	switch line := w.p.line(); {
	case line == "STORED":
		w.sure, w.maybe = w.n, nil
		w.stored.Add(1)
	case strings.HasSuffix(line, "it is unknown whether it was done"):
		w.unsure()
		w.unknown.Add(1)
	case !strings.HasSuffix(line, "nothing was done"):
		w.t.Errorf("%q", line)
		return false
	default:
		w.mayHaveFailed = true
	}
	return true
}

// unsure records that the last number may be stored, now or later.
func (w *cutWriter) unsure() {
	if w.maybe == nil {
		w.maybe = map[int]bool{}
	}
	w.maybe[w.n], w.mayHaveFailed = true, true
}

func (w *cutWriter) read() bool {
	w.p.send("gat 0 " + w.key + "\n") // unlike get, it reports a failure
	line := w.p.line()
	if strings.HasPrefix(line, "SERVER_ERROR unavailable") || line == "END" && w.mayHaveFailed {
		return true
	}
	if !strings.HasPrefix(line, "VALUE") {
		w.t.Errorf("%q, but %06d was stored", line, w.sure)
		return false
	}
	value, err := strconv.Atoi(w.p.line())
	w.p.line()
	if err != nil || value != w.sure && !w.maybe[value] {
		w.t.Errorf("%s: %06d, want %06d or of %v", w.key, value, w.sure, w.maybe)
		return false
	}
	// Earlier stores were executed before this one, or never will be.
	w.sure = value
	w.found.Add(1)
	for n := range w.maybe {
		if n <= value {
			delete(w.maybe, n)
		}
	}
	return true
}

func TestParkedReadsOnOtherNodesAreBounded(t *testing.T) {
	eachTransport(t, 1, func(t *testing.T, loops int) {
		nodes := startNodes(t, 2, loops, nil)
		keys := keysOf("k", 1, 2, 2)
		token := dial(t, nodes[1].Server).lease(keys[0])
		var readers []*testClient
		for range 5 {
			p := dial(t, nodes[0].Server)
			p.send(strings.Repeat("lg "+keys[0]+" v Oabc w60000\n", 1000))
			readers = append(readers, p)
		}
		p := dial(t, nodes[0].Server)
		require.Eventually(t, func() bool { return nodes[1].owner.Stats().Parked >= 2048 }, time.Minute, time.Millisecond)
		require.Regexp(t, `^WT Oabc e\d+\n$`, p.exchange("lg "+keys[0]+" v Oabc w60000\n"))
		require.Equal(t, "STORED\n", p.exchange("set "+keys[1]+" 0 0 1\nx\n"))
		require.Equal(t, "HD\n", p.exchange(fmt.Sprintf("ls %s 1 L%s\nv\n", keys[0], token)))
		for _, r := range readers {
			for range 1000 {
				if line := r.line(); strings.HasPrefix(line, "VA 1") {
					require.Equal(t, "v", r.line())
				} else {
					require.Regexp(t, `^WT Oabc e\d+$`, line)
				}
			}
		}
		require.Equal(t, "VA 1\nv\n", p.exchange("lg "+keys[0]+" v w60000\n"))
		require.Zero(t, nodes[0].forwarder.RemoteWaits.Load())
	})
}

// A client disconnects while its read is parked on another node. Then the shard moves to the
// node of the client. The read must not leave a lease there.
func TestDisconnectedReaderGetsNoLeaseAfterAMove(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 2, loops, nil)
		key := keysOf("w", 1, 2, 1)[0]
		id := shard.Of([]byte(key), 16)
		waits, other := dial(t, nodes[0].Server), dial(t, nodes[0].Server)
		other.lease(key)
		waits.send("lg " + key + " w60000\n")
		require.Eventually(t, func() bool { return nodes[1].owner.Stats().Parked == 1 }, time.Minute, time.Millisecond)
		require.NoError(t, waits.nc.Close())
		// A lease that is sent before the node has noticed is lost until it expires.
		require.Eventually(t, func() bool { return nodes[0].connections() == 1 }, time.Minute, time.Millisecond)
		require.NoError(t, nodes[0].Host().Route(mapOf(2, nodes, func(s shard.ID) int {
			if s == id {
				return 0
			}
			return int(s) % 2
		})))
		require.NoError(t, nodes[0].Host().Open(id, owner.Start{Epoch: 6}))
		nodes[1].Host().Close(id)
		require.Eventually(t, func() bool { return nodes[0].forwarder.RemoteWaits.Load() == 0 }, time.Minute, time.Millisecond)
		require.Eventually(t, func() bool { return strings.HasPrefix(other.exchange("lg "+key+"\n"), "LE L") }, 2*time.Second, 10*time.Millisecond)
	})
}

func TestAPageOfKeysBearsOneLateReply(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2, 2, nil)
	dial(t, nodes[1].Server).storeAll(keysOf("k", 1, 2, 3)...)
	page, err := nodes[1].OwnPage(0, nil, 10) // beside busy tests, its walk could outlast a query
	require.NoError(t, err)
	var lateReplies atomic.Int32
	nodes[1].HandleQueries(func(context.Context, string) ([]byte, error) {
		if lateReplies.Add(-1) >= 0 {
			time.Sleep(pagePatience)
			return nil, context.DeadlineExceeded
		}
		return json.Marshal(page)
	})
	lateReplies.Store(1)
	keys, _, err := nodes[0].ClusterPage(t.Context(), 0, nil, 10)
	require.NoError(t, err)
	require.Len(t, keys, 3)

	lateReplies.Store(2)
	_, _, err = nodes[0].ClusterPage(t.Context(), 0, nil, 10)
	require.ErrorContains(t, err, "cannot list the keys of")
}
