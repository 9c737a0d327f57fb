package system

import (
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestNoMixedReplies checks that no client gets bytes of another one. Connections share and reuse
// buffers. Each client expects exact replies that are full of its own mark.
//
// It runs alone: its clients compute so much that goroutines of other tests would wait for a second.
func TestNoMixedReplies(t *testing.T) {
	process.NeedsTime(t)
	process.NeedsLinux(t, "event loops")
	seed, length := randomRun(t, 1500*time.Millisecond, 3*time.Second)
	for _, transport := range []string{"uring", "epoll", "goroutines"} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			p := process.Start(t, process.Options{Flags: []string{"--memory", "512MiB", "--io", transport}})
			runMarkedClients(t, seed, length, 25, p)
		})
	}
	// Other nodes own two thirds of the keys. They buffer fewer unread replies.
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		var nodes []process.Options
		for _, transport := range []string{"uring", "epoll", "goroutines"} {
			nodes = append(nodes, process.Options{Flags: faultFlags("--memory", "512MiB", "--session-ttl", "30s", "--io", transport)})
		}
		c := process.StartCluster(t, nodes...)
		c.AwaitEven()
		runMarkedClients(t, seed, length, 5, c.Nodes...)
	})
}

// runMarkedClients runs clients at all nodes. Some read a large value that many times in a row.
func runMarkedClients(t *testing.T, seed uint64, length time.Duration, large int, nodes ...*process.Process) {
	end := time.Now().Add(length)
	var wg sync.WaitGroup
	rounds := make([]int, 24)
	for i := range rounds {
		wg.Go(func() {
			m := &marked{
				addr: nodes[i%len(nodes)].Listen, large: large,
				mark: fmt.Sprintf("<%02d:%08x>", i, rand.Uint32()), rng: rand.New(rand.NewPCG(seed, uint64(i))),
			}
			for first := true; (first || time.Now().Before(end)) && !t.Failed(); first = false {
				if err := m.round(); err != nil {
					t.Errorf("client %s: %v", m.mark, err)
					return
				}
				rounds[i]++
			}
		})
	}
	wg.Wait()
	total := 0
	for _, n := range rounds {
		require.Positive(t, n)
		total += n
	}
	t.Logf("%d connections", total)
	for _, p := range nodes {
		require.NotContains(t, p.Log(), "panic")
	}
}

// marked is a client that knows the exact reply to each request.
type marked struct {
	addr, mark string
	rng        *rand.Rand
	large      int // how often it reads a large value in a row
	n          int // keys used so far
	sent, want strings.Builder
}

// round opens one connection. It sends requests in pieces of random size, maybe only a part of them,
// and checks the replies.
func (m *marked) round() error {
	m.sent.Reset()
	m.want.Reset()
	for range 1 + m.rng.IntN(20) {
		m.request()
	}
	c, err := net.DialTimeout("tcp", m.addr, patience)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	sent, want := m.sent.String(), m.want.String()
	truncated := m.rng.IntN(8) == 0
	if truncated {
		sent = sent[:m.rng.IntN(len(sent))]
	}
	piece := float64(max(3000, len(sent)/50))
	rng := rand.New(rand.NewPCG(m.rng.Uint64(), 0)) // for the goroutine alone
	go func() {
		for len(sent) > 0 {
			n := min(len(sent), 1+int(rng.ExpFloat64()*piece))
			if _, err := io.WriteString(c, sent[:n]); err != nil {
				return // reading fails, too
			}
			sent = sent[n:]
		}
		_ = c.(*net.TCPConn).CloseWrite()
	}()
	if m.rng.IntN(3) == 0 { // a slow reader
		if err := c.(*net.TCPConn).SetReadBuffer(96 << 10); err != nil {
			return err
		}
		time.Sleep(time.Duration(m.rng.IntN(60)) * time.Millisecond)
	}
	received, err := io.ReadAll(c)
	if err != nil {
		return err
	}
	got := string(received)
	if truncated && len(got) <= len(want) {
		want = want[:len(got)]
	}
	if got == want {
		return nil
	}
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("byte %d of %d: got %.80q, want %.80q", i, len(want), got[max(0, i-10):], want[max(0, i-10):])
		}
	}
	return fmt.Errorf("%d bytes of replies, not %d", len(got), len(want))
}

func (m *marked) value() string {
	n := 1 + m.rng.IntN(40)
	if m.rng.IntN(6) == 0 {
		n = m.rng.IntN(20000)
	}
	return strings.Repeat(m.mark, n)
}

// request adds requests and their expected replies.
func (m *marked) request() {
	m.n++
	key, v := fmt.Sprintf("%s%d", m.mark, m.n%50), m.value()
	add := func(requests, want string, args ...any) {
		m.sent.WriteString(strings.NewReplacer("KEY", key, "SIZE", fmt.Sprint(len(v)), "VALUE", v, "MARK", m.mark).Replace(requests))
		fmt.Fprintf(&m.want, want, args...)
	}
	kind := m.rng.IntN(9)
	if kind >= 7 && m.rng.IntN(10) > 0 {
		kind = 0 // kinds 7 and 8 take long
	}
	switch kind {
	case 0:
		add("set KEY 5 0 SIZE\r\nVALUE\r\nget KEY "+m.mark+"none\r\n", "STORED\r\nVALUE %s 5 %d\r\n%s\r\nEND\r\n", key, len(v), v)
	case 1:
		add("ms KEY SIZE OMARK k\r\nVALUE\r\nmg KEY v k OMARK\r\n", "HD O%s k%s\r\nVA %d k%s O%s\r\n%s\r\n", m.mark, key, len(v), key, m.mark, v)
	case 2:
		k64 := base64.StdEncoding.EncodeToString([]byte(key + "\n"))
		add("ms "+k64+" SIZE b k\r\nVALUE\r\nmg "+k64+" b v k\r\n", "HD k%s b\r\nVA %d k%s b\r\n%s\r\n", k64, len(v), k64, v)
	case 3:
		add("set KEY 0 0 SIZE noreply\r\nVALUE\r\nappend KEY 0 0 SIZE\r\nVALUE\r\nget KEY\r\n", "STORED\r\nVALUE %s 0 %d\r\n%s%s\r\nEND\r\n", key, 2*len(v), v, v)
	case 4:
		add("ld KEY q\r\ndelete KEY noreply\r\nlg KEY p\r\nset KEY 0 0 SIZE\r\nVALUE\r\nlg KEY v k OMARK\r\nmn\r\n", "EN\r\nSTORED\r\nVA %d k%s O%s\r\n%s\r\nMN\r\n", len(v), key, m.mark, v)
	case 7: // rejected with its data block
		add("set KEY 0 0 2000000\r\n"+strings.Repeat("y", 2000000)+"\r\nget KEY\r\n", "SERVER_ERROR object too large for cache\r\nEND\r\n")
	case 8: // more replies than fit into the socket buffers
		v = strings.Repeat(m.mark, 15000)
		again := strings.Repeat(fmt.Sprintf("VALUE %s 0 %d\r\n%s\r\nEND\r\n", key, len(v), v), m.large)
		add("set KEY 0 0 SIZE\r\nVALUE\r\n"+strings.Repeat("get KEY\r\n", m.large), "STORED\r\n%s", again)
	case 5:
		add("mg KEY OMARK"+strings.Repeat("x", 40)+"\r\nme KEYnone\r\nnonsense MARK\r\n", "CLIENT_ERROR opaque token too long\r\nEN\r\nERROR\r\n")
	case 6:
		add("set KEY 0 0 2\r\n41\r\nincr KEY 1\r\nma KEY v k OMARK\r\n", "STORED\r\n42\r\nVA 2 k%s O%s\r\n43\r\n", key, m.mark)
	}
}
