package server

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/transport"
)

// maxConnsReply limits the reply, so that a client that does not read it keeps no more memory
// than for a large value.
const maxConnsReply = 1 << 20

// statsConns executes stats conns: first the listeners, numbered from 0, then the connections
// in the order of their arrival.
func (e *executor) statsConns() {
	srv, now := e.srv, e.srv.clock.Now()
	for i, a := range srv.Addrs() {
		e.connStat(int64(i), "addr", address(a))
		e.connStat(int64(i), "state", "conn_listening")
		e.connStat(int64(i), "secs_since_last_cmd", strconv.FormatInt((now-srv.started)/clock.Second, 10))
	}
	e.listConns(now, srv.transport.Conns())
}

// listConns lists connections, the oldest first.
func (e *executor) listConns(now int64, conns []transport.Info) {
	slices.SortFunc(conns, func(a, b transport.Info) int {
		return cmp.Compare(a.Handler.(*clientConn).number, b.Handler.(*clientConn).number)
	})
	begin := len(e.out)
	for i, info := range conns {
		if len(e.out)-begin > maxConnsReply {
			e.stat("conns_not_shown", int64(len(conns)-i))
			return
		}
		c := info.Handler.(*clientConn)
		at, state := c.activity.Load(), "conn_parse_cmd"
		if at < 0 {
			at, state = -at, "conn_read"
		}
		if info.Stream {
			state = "conn_watch"
		}
		e.connStat(c.number, "addr", address(c.remote))
		e.connStat(c.number, "listen_addr", address(c.local))
		e.connStat(c.number, "state", state)
		if info.Waiting > 0 {
			e.connStat(c.number, "resps_waiting", strconv.Itoa(info.Waiting))
		}
		e.connStat(c.number, "secs_since_last_cmd", strconv.FormatInt(max(0, now-at)/clock.Second, 10))
	}
}

func (e *executor) connStat(id int64, name, value string) {
	e.out = protocol.AppendStat(e.out, strconv.FormatInt(id, 10)+":"+name, value)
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
