package transport

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/reply"
)

// TestLoopSimulation runs a loop and its clients in random steps, in one thread. Clients send
// requests in pieces, read slowly, disconnect, and are disconnected. All replies are known,
// except those that depend on other clients.
func TestLoopSimulation(t *testing.T) {
	process.NeedsTime(t)
	steps := 20_000
	if underRace {
		steps = 4_000
	}
	withAndWithoutRing(t, func(t *testing.T, ring bool) {
		simulate(t, ring, rand.Uint64(), steps)
	})
}

// simulation has a loop that does not run, and its clients.
type simulation struct {
	t       *testing.T
	s       *realServer
	l       *loop
	rng     *rand.Rand
	clients []*simClient
	serial  int
	tls     *tls.Config
	buf     [1 << 20]byte // for what clients receive

	ring     bool
	breaking bool // the ring fails during the next turn
}

// simClient is the client's end of a socket that does not block.
type simClient struct {
	sim        *simulation
	c          *loopConn
	fd         int
	tls        *tlsConn // nil without TLS
	name       string
	unsent     []byte
	received   []byte
	expected   []string // expected replies; "" is a line that depends on other clients
	halfClosed bool     // it sends no more
	cut        bool     // it was closed by the server, or became a watcher: some replies are missing
}

func simulate(t *testing.T, ring bool, seed uint64, steps int) {
	t.Logf("seed %d", seed)
	transport, addr := StartServer(t, 7, time.Hour, 2560<<20) // a tenth of the memory is for connections
	s := &realServer{transport, addr}
	l, err := newLoop(s.Transport, 0)
	require.NoError(t, err)
	t.Cleanup(l.close)
	if ring {
		l.useRing()
		require.NotNil(t, l.ring)
		defer l.leaveRing()
	}
	sim := &simulation{t: t, s: s, l: l, ring: ring, tls: bothSides(t), rng: rand.New(rand.NewPCG(seed, 0))}
	for range 40 {
		sim.clients = append(sim.clients, sim.connect())
	}
	for range steps {
		sim.step()
	}
	sim.end()
}

func (sim *simulation) connect() *simClient {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	require.NoError(sim.t, err)
	if sim.rng.IntN(3) > 0 { // a small send buffer
		require.NoError(sim.t, unix.SetsockoptInt(pair[0], unix.SOL_SOCKET, unix.SO_SNDBUF, 1))
	}
	sim.serial++
	addr := &net.UnixAddr{Net: "unix", Name: "@"}
	client := &simClient{sim: sim, c: newLoopConn(sim.l, pair[0], addr, addr), fd: pair[1], name: fmt.Sprintf("<%d>", sim.serial)}
	if sim.rng.IntN(3) == 0 {
		client.c.tls, client.tls = secured(sim.t, sim.tls)
	}
	_, admitted := sim.s.admit(client.c)
	require.True(sim.t, admitted)
	sim.t.Cleanup(client.c.close)
	sim.l.open.Add(1)
	sim.l.post(client.c)
	return client
}

// step is a random step of the loop or of a client.
func (sim *simulation) step() {
	i := sim.rng.IntN(len(sim.clients))
	client := sim.clients[i]
	switch n := sim.rng.IntN(1000); {
	case n < 150:
		sim.turn()
	case n < 500:
		client.send(1 + int(sim.rng.ExpFloat64()*100))
	case n < 550:
		client.send(1 << 20)
	case n < 850:
		client.receive(1 + int(sim.rng.ExpFloat64()*1000))
	case n < 970:
		client.receive(1 << 20)
	case n < 975:
		client.check(false)
		_ = unix.Close(client.fd)
		sim.clients[i] = sim.connect()
	case n < 980:
		if len(client.unsent) == 0 {
			client.halfClosed = true
			require.NoError(sim.t, unix.Shutdown(client.fd, unix.SHUT_WR))
		}
	case n < 982:
		client.cut = true
		client.c.stop()
	case n < 984:
		client.cut = true
		client.c.kill()
	case n < 986:
		if len(client.unsent) == 0 && !client.halfClosed {
			client.unsent = []byte("watch mutations\r\n")
			client.encrypt()
			client.expected = append(client.expected, "")
			client.halfClosed, client.cut = true, true
		}
	case n < 987:
		sim.breaking = sim.ring
	}
}

// turn is one turn of the loop.
func (sim *simulation) turn() {
	l := sim.l
	for events := l.events[:rawPoll(l.epoll, l.events)]; len(events) > 0; {
		events = events[l.gather(events):]
		if sim.breaking && sim.rng.IntN(2) == 0 {
			sim.breakRing()
		}
		l.receive()
		if sim.breaking {
			sim.breakRing()
		}
		l.execute()
	}
	if sim.ring && l.ring == nil {
		l.useRing()
	}
	require.Empty(sim.t, l.out)
	require.Empty(sim.t, l.leaving)
	require.Empty(sim.t, l.arrived)
	l.takePosted()
	l.continueTurns()
	l.deadlines(sim.s.host.Now())
}

// breakRing gives the loop a ring of another thread, which the kernel rejects.
func (sim *simulation) breakRing() {
	sim.breaking = false
	sim.l.leaveRing()
	made := make(chan struct{})
	go func() {
		defer close(made)
		runtime.LockOSThread() // never unlocked: the thread ends
		sim.l.useRing()
	}()
	<-made
}

func (c *simClient) compose() {
	rng := c.sim.rng
	for range 1 + rng.IntN(20) {
		c.sim.serial++
		mark := fmt.Sprintf("O%d", c.sim.serial)
		switch kind := rng.IntN(12); {
		case kind < 5:
			n := rng.IntN(60)
			if rng.IntN(10) == 0 {
				n = rng.IntN(10_000)
			}
			if rng.IntN(50) == 0 {
				n = rng.IntN(100_000)
			}
			v := strings.Repeat(c.name, n)
			c.unsent = fmt.Appendf(c.unsent, "ms own%s %d %s\r\n%s\r\nmg own%s v %s\r\n", c.name, len(v), mark, v, c.name, mark)
			c.expected = append(c.expected, "HD "+mark+"\r\n", fmt.Sprintf("VA %d %s\r\n%s\r\n", len(v), mark, v))
		case kind < 8:
			c.unsent = fmt.Appendf(c.unsent, "mg nobody v %s\r\nmn\r\nxyzzy %s\r\n", mark, c.name)
			c.expected = append(c.expected, "EN "+mark+"\r\n", "MN\r\n", "ERROR\r\n")
		case kind < 9:
			hot := rng.IntN(3)
			c.unsent = fmt.Appendf(c.unsent, "ld hot%d\r\nset hot%d 0 0 1\r\nv\r\nld hot%d q\r\n", hot, hot, hot)
			c.expected = append(c.expected, "", "STORED\r\n")
		case kind < 10:
			c.unsent = fmt.Appendf(c.unsent, "lg hot%d e60000 w60000\r\n", rng.IntN(3))
			c.expected = append(c.expected, "")
		default:
			c.unsent = fmt.Appendf(c.unsent, "get own%s_\r\n", c.name)
			c.expected = append(c.expected, "END\r\n")
			if rng.IntN(40) == 0 { // rare, because with many doubts plain stores would be rejected
				c.unsent = fmt.Appendf(c.unsent, "lw n%s F\r\n", c.name)
				c.expected = append(c.expected, "")
			}
		}
	}
}

// encrypt replaces new requests with their records, if the client speaks TLS.
func (c *simClient) encrypt() {
	if c.tls != nil {
		_, err := c.tls.Write(c.unsent)
		require.NoError(c.sim.t, err)
		c.unsent, c.tls.wire.out = c.tls.wire.out, nil
	}
}

// send sends up to n bytes, and reports whether any were sent.
func (c *simClient) send(n int) bool {
	if len(c.unsent) == 0 && !c.halfClosed {
		c.compose()
		c.encrypt()
	}
	k, errno := rawWrite(c.fd, c.unsent[:min(n, len(c.unsent))])
	if errno != 0 && errno != unix.EAGAIN {
		require.True(c.sim.t, c.halfClosed || c.cut, "%v", errno)
		c.unsent = nil
	}
	c.unsent = c.unsent[k:]
	return k > 0
}

// receive reads up to n bytes, and reports whether any arrived.
func (c *simClient) receive(n int) bool {
	buf := c.sim.buf[:min(n, len(c.sim.buf))]
	k, errno := rawReceive(c.fd, buf)
	if errno != 0 || k == 0 {
		return false
	}
	var err error
	if c.tls == nil {
		c.received = append(c.received, buf[:k]...)
	} else if c.received, err = c.tls.open(c.received, buf[:k]); err != nil {
		require.ErrorIs(c.sim.t, err, io.EOF)
	}
	c.check(false)
	return true
}

// check compares the received replies with the expected ones.
func (c *simClient) check(whole bool) {
	t := c.sim.t
	for len(c.expected) > 0 {
		want := c.expected[0]
		if want == "" {
			end := bytes.IndexByte(c.received, '\n')
			if end < 0 {
				break
			}
			line := string(c.received[:end+1])
			require.Regexp(t, `^(HD|LE|WT|QU|STORED|NOT_STORED|OK|ERROR|CLIENT_ERROR|SERVER_ERROR)\b.*\r\n$`, line, c.name)
			c.received = c.received[end+1:]
		} else {
			n := min(len(want), len(c.received))
			if string(c.received[:n]) != want[:n] {
				require.Fail(t, "wrong reply", "%s got %.200q, not %.200q", c.name, c.received, want)
			}
			if n < len(want) {
				break
			}
			c.received = c.received[n:]
		}
		c.expected = c.expected[1:]
	}
	if len(c.expected) == 0 && !c.cut {
		require.Empty(t, string(c.received), c.name)
	}
	if whole && !c.cut {
		require.Empty(t, c.expected, c.name)
		require.Empty(t, c.unsent, c.name)
	}
}

// end completes all requests and checks that all memory was returned.
func (sim *simulation) end() {
	addr := &net.UnixAddr{Net: "unix", Name: "@"}
	filler := sim.l.worker.NewHandler(addr, addr, new(reply.Queue))
	until := time.Now().Add(time.Minute)
	for busy := true; busy && time.Now().Before(until); {
		busy = false
		for _, client := range sim.clients {
			for len(client.unsent) > 0 && client.send(1<<20) || client.receive(1<<20) {
			}
			busy = busy || !client.cut && len(client.unsent)+len(client.expected) > 0
		}
		sim.turn()
		for i := range 3 {
			filler.Feed(fmt.Appendf(nil, "set hot%d 0 0 1\r\nv\r\n", i), nil)
		}
	}
	for _, client := range sim.clients {
		client.check(true)
		_ = unix.Close(client.fd)
	}
	for sim.s.Open() > 0 && time.Now().Before(until) {
		sim.turn()
	}
	require.Zero(sim.t, sim.s.Open())
	require.Zero(sim.t, sim.l.open.Load())
	require.Zero(sim.t, sim.l.timed)
	require.Zero(sim.t, sim.s.Budget.Used())
	for _, c := range sim.l.conns {
		require.Nil(sim.t, c)
	}
}
