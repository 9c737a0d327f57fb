package server

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/transport"
)

// directConn is the handler of a client's connection, without a transport.
type directConn struct {
	transport.Handler
	srv *Server
	t   testing.TB
}

func connect(t testing.TB, s *Server) directConn {
	addr := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 50000}
	return directConn{s.commands.NewWorker(0).NewHandler(addr, addr, reply.Discard(s.budget)), s, t}
}

// do executes complete requests and returns the replies.
func (c directConn) do(b []byte) (replies []byte) {
	for {
		batch := c.Feed(b, nil)
		replies, b = append(replies, batch.Replies...), b[batch.Used:]
		if batch.State != transport.FeedMore {
			require.Equal(c.t, transport.ReadMore, batch.State)
			require.Empty(c.t, b)
			return replies
		}
	}
}
