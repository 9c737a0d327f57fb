package server

import (
	"net"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/internal/clock"
)

// idleAfter is the time without a request after which a connection counts as idle in an api.ClientHost.
const idleAfter = 10 * clock.Second

// BusiestHost returns the address with the most connections to the client port, or the zero value without any.
func (s *Server) BusiestHost() (most api.ClientHost) {
	now, hosts := s.clock.Now(), make(map[string]api.ClientHost)
	for _, info := range s.transport.Conns() {
		c, address := info.Handler.(*clientConn), "the Unix socket"
		if tcp, ok := c.remote.(*net.TCPAddr); ok {
			address = tcp.IP.String()
		}
		h := hosts[address]
		h.Address = address
		h.Open++
		if at := c.activity.Load(); at < 0 && now+at >= idleAfter && info.Waiting == 0 && !info.Stream {
			h.Idle++
		}
		if hosts[address] = h; h.Open >= most.Open {
			most = h
		}
	}
	return most
}
