package server

import (
	"time"

	"github.com/leasecache/leasecache/internal/nap"
)

const (
	// firstSessionTimeout is how long the clients of a cluster's member wait for its first session after a start.
	firstSessionTimeout = time.Second
	// onlyNodeTimeout is how long the only node refuses connections while it is not ready. After that, its replies say why.
	onlyNodeTimeout = 30 * time.Second
)

// Serve accepts connections until Stop, and returns nil then. It begins with the first session,
// or after a second without one:
//
//	1 A node of three restarts, and its clients reconnect at once. 2 It has neither a map nor a
//	session yet. It would reject requests that the other nodes can serve.
//
// The only node begins when it is ready, because its clients have no other node to turn to, and take an open port for that signal.
func (s *Server) Serve() error {
	if s.cfg.IsOnlyNode {
		return s.serveAlone()
	}
	select {
	case <-s.hasSession:
	case <-time.After(firstSessionTimeout):
	case <-s.ctx.Done():
		return nil
	}
	s.transport.Serve()
	return nil
}

func (s *Server) serveAlone() error {
	const lookEvery = 2 * time.Millisecond
	for began := time.Now(); s.canServe() != nil && time.Since(began) < onlyNodeTimeout; {
		if nap.Sleep(s.ctx, lookEvery) != nil {
			return nil
		}
	}
	if err := s.transport.Listen(); err != nil {
		return err
	}
	close(s.listening)
	s.transport.Serve()
	return nil
}

// Listening returns a channel that is closed when clients can connect. For the only node of a cluster, that happens in Serve.
func (s *Server) Listening() <-chan struct{} { return s.listening }
