package server

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/command"
	"github.com/leasecache/leasecache/server/transport"
)

// maxConnsReply limits the reply, so that a client that does not read it keeps no more memory
// than for a large value.
const maxConnsReply = 1 << 20

// conns composes stats conns: first the listeners, numbered from 0, then the connections
// in the order of their arrival.
func (r *report) conns() {
	srv, now := r.srv, r.srv.clock.Now()
	for i, a := range srv.Addrs() {
		r.connStat(int64(i), "addr", address(a))
		r.connStat(int64(i), "state", "conn_listening")
		r.connStat(int64(i), "secs_since_last_cmd", strconv.FormatInt((now-srv.started)/clock.Second, 10))
	}
	r.listConns(now, srv.transport.Conns())
}

// listConns lists connections, the oldest first.
func (r *report) listConns(now int64, conns []transport.Info) {
	slices.SortFunc(conns, func(a, b transport.Info) int {
		return cmp.Compare(command.Describe(a.Handler).Number, command.Describe(b.Handler).Number)
	})
	begin := len(r.out)
	for i, info := range conns {
		if len(r.out)-begin > maxConnsReply {
			r.stat("conns_not_shown", int64(len(conns)-i))
			return
		}
		c := command.Describe(info.Handler)
		state := "conn_read"
		if c.Executing {
			state = "conn_parse_cmd"
		}
		if info.Stream {
			state = "conn_watch"
		}
		r.connStat(c.Number, "addr", address(c.Remote))
		r.connStat(c.Number, "listen_addr", address(c.Local))
		r.connStat(c.Number, "state", state)
		if info.Waiting > 0 {
			r.connStat(c.Number, "resps_waiting", strconv.Itoa(info.Waiting))
		}
		r.connStat(c.Number, "secs_since_last_cmd", strconv.FormatInt(max(0, now-c.LastBatch)/clock.Second, 10))
	}
}

func (r *report) connStat(id int64, name, value string) {
	r.out = protocol.AppendStat(r.out, strconv.FormatInt(id, 10)+":"+name, value)
}

// address formats an address as memcached does.
func address(a net.Addr) string {
	switch a := a.(type) {
	case *net.TCPAddr:
		if a.IP.To4() != nil {
			return "tcp:" + a.String()
		}
		return "tcp6:" + a.String()
	case *net.UnixAddr:
		return "unix:" + a.Name
	}
	return a.Network() + ":" + a.String()
}

// idleAfter is the time without a request after which a connection counts as idle in an api.ClientHost.
const idleAfter = 10 * clock.Second

// BusiestHost returns the address with the most connections to the client port, or the zero value without any.
func (s *Server) BusiestHost() (most api.ClientHost) {
	now, hosts := s.clock.Now(), make(map[string]api.ClientHost)
	for _, info := range s.transport.Conns() {
		c, address := command.Describe(info.Handler), "the Unix socket"
		if tcp, ok := c.Remote.(*net.TCPAddr); ok {
			address = tcp.IP.String()
		}
		h := hosts[address]
		h.Address = address
		h.Open++
		if !c.Executing && now-c.LastBatch >= idleAfter && info.Waiting == 0 && !info.Stream {
			h.Idle++
		}
		hosts[address] = h
		if h.Open >= most.Open {
			most = h
		}
	}
	return most
}
