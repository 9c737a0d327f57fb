package server

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// A client that reads a long reply slowly, but all the time, gets the whole reply, although it takes several
// times the stall timeout. Meanwhile the socket takes nothing more for longer than the timeout.
func TestSlowReaderGetsTheWholeReply(t *testing.T) {
	process.NeedsTime(t)
	const stall = 400 * time.Millisecond
	eachTransport(t, 2, func(t *testing.T, loops int) {
		path := process.SocketPath(t)
		s := start(t, func(c *Config) { c.Loops, c.StallTimeout, c.UnixSocket = loops, stall, path })
		storeMany(dial(t, s), manyItems)
		big := strings.Repeat("v", 1<<20)
		p := dial(t, s)
		p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(big), big))
		p.expect("STORED")
		gets := strings.Repeat("get big\n", 20) + "mn\n"
		for name, c := range map[string]struct{ network, address, request, end string }{
			"dump":              {"tcp", s.Addr().String(), "lru_crawler metadump all\n", "END\r\n"},
			"gets":              {"tcp", s.Addr().String(), gets, "MN\r\n"},
			"gets, Unix socket": {"unix", path, gets, "MN\r\n"},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				for {
					whole, paused := readSlowly(t, c.network, c.address, c.request, c.end, 5*stall)
					if paused < stall/2 { // otherwise the machine stopped the client for a while
						require.True(t, whole, "the connection was closed before the end of the reply")
					}
					if whole {
						return
					}
				}
			})
		}
	})
}

// readSlowly reads a part of a reply slowly, then the rest. It reports whether the reply was whole, and the
// longest time without reading.
func readSlowly(t *testing.T, network, address, request, end string, slow time.Duration) (whole bool, paused time.Duration) {
	nc, err := net.Dial(network, address)
	require.NoError(t, err)
	defer nc.Close()
	p := testClient{t: t, nc: nc}
	p.send(request)
	require.NoError(t, nc.SetReadDeadline(time.Now().Add(time.Minute)))
	buf := make([]byte, 64<<10)
	var tail []byte // the end may arrive in pieces
	begun := time.Now()
	for last := begun; ; {
		n, err := nc.Read(buf)
		tail = append(tail, buf[:n]...)
		tail = tail[max(0, len(tail)-len(end)):]
		if string(tail) == end {
			return true, paused
		}
		if err != nil {
			return false, paused
		}
		if time.Since(begun) < slow {
			time.Sleep(50 * time.Millisecond)
			paused = max(paused, time.Since(last))
			last = time.Now()
		}
	}
}
