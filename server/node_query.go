package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	internode "github.com/leasecache/leasecache/internal/peer"
)

// The first byte of a call marks what a node sends on its own account. A client cannot cause such a call: its
// request is forwarded only after it was parsed, so it begins with a verb or a blank. Older releases reject
// these calls as malformed, and do nothing.
const (
	markQuery  byte = iota // a query follows
	markProbe              // nothing follows; the reply is empty
	markOrigin             // the length of an Origin, that Origin and a request follow
)

const (
	// QueryTimeout is how long a node may take for a query.
	QueryTimeout = 2 * time.Second
	// MaxQueryReply is the longest reply to a query, in bytes. It fits into a frame.
	MaxQueryReply = 1 << 20

	maxQuery   = 64 << 10
	maxQueries = 16 // that a node answers at once
)

// QueryHandler answers a query of another node, which is opaque to the server. It may block until the context ends.
type QueryHandler func(ctx context.Context, query string) ([]byte, error)

type queries struct {
	handler atomic.Pointer[QueryHandler]
	running atomic.Int32
}

// HandleQueries sets what answers Query on this node.
func (s *Server) HandleQueries(h QueryHandler) { s.queries.handler.Store(&h) }

// ErrNoQueries is the error of Query for a node of an older release.
var ErrNoQueries = errors.New("it runs an older release, which cannot report this: upgrade the node")

// Query returns the reply of a node's QueryHandler. The node may be this one.
func (s *Server) Query(ctx context.Context, node, query string) ([]byte, error) {
	if node == s.cfg.Keeper.Node() {
		return s.answerQuery(ctx, query)
	}
	a := s.ask(node, 0, time.Now().Add(QueryTimeout), []byte{markQuery}, []byte(query)).await(ctx)
	if unknownCall(a.err) {
		return nil, ErrNoQueries
	}
	return a.reply, a.err
}

// unknownCall reports whether a call failed because the other node's release does not know it.
func unknownCall(err error) bool {
	return err != nil && (strings.Contains(err.Error(), notForwarded) || strings.Contains(err.Error(), firstNotForwarded))
}

// serveQuery answers the query of another node. It does not block.
func (s *Server) serveQuery(query string, r internode.Reply) {
	if s.queries.running.Add(1) > maxQueries {
		s.queries.running.Add(-1)
		r.Fail("it answers too many queries at present: try again")
		return
	}
	go func() {
		defer s.queries.running.Add(-1)
		if reply, err := s.answerQuery(s.ctx, query); err != nil {
			r.Fail(err.Error())
		} else {
			r.Send(reply)
		}
	}()
}

func (s *Server) answerQuery(ctx context.Context, query string) ([]byte, error) {
	handler := s.queries.handler.Load()
	switch {
	case handler == nil:
		return nil, errors.New("it does not answer queries yet: try again")
	case len(query) > maxQuery:
		return nil, errors.New("the query is too long")
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	reply, err := (*handler)(ctx, query)
	if len(reply) > MaxQueryReply {
		return nil, fmt.Errorf("the reply has more than %d bytes: ask for less", MaxQueryReply)
	}
	return reply, err
}
