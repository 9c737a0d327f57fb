package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Views of the whole cluster ask the other nodes over the connections between nodes, because their admin ports
// may be private.

// nodeReply is the reply of one node: the body of a 200, or an error.
type nodeReply struct {
	Node string
	Body []byte
	Err  error
}

// askNodes runs a GET of a route on every member, this node included, and returns the replies by node id.
// server.QueryTimeout and server.MaxQueryReply limit each of them.
func (s *Server) askNodes(ctx context.Context, path string, query url.Values) []nodeReply {
	return s.ask(ctx, s.memberIDs(), path, query)
}

func (s *Server) memberIDs() []string {
	self, _, _ := s.srv.Node()
	nodes := []string{self}
	if s.cluster != nil {
		for _, m := range s.cluster.Overview().Nodes {
			if !m.Removed && m.ID != self {
				nodes = append(nodes, m.ID)
			}
		}
	}
	slices.Sort(nodes)
	return nodes
}

// askedByNode marks the context of a request that ask has made.
type askedByNode struct{}

// fromNode reports whether a node asks. A route for the whole cluster then replies with the part of this node.
func fromNode(ctx context.Context) bool { return ctx.Value(askedByNode{}) != nil }

// ask is askNodes for some nodes.
func (s *Server) ask(ctx context.Context, nodes []string, path string, query url.Values) []nodeReply {
	replies := make([]nodeReply, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		r := &replies[i]
		r.Node = node
		if fromNode(ctx) {
			r.Err = errors.New("cannot forward another node's request")
			continue
		}
		asking.Go(func() { r.Body, r.Err = s.srv.Query(ctx, node, path+"?"+query.Encode()) })
	}
	asking.Wait()
	return replies
}

// decodeReplies returns the replies of the nodes that gave one, and names the others.
func decodeReplies[T any](replies []nodeReply) (parts []T, missing []api.NodeError) {
	for _, r := range replies {
		var part T
		if r.Err == nil {
			r.Err = json.Unmarshal(r.Body, &part)
		}
		if r.Err != nil {
			missing = append(missing, api.NodeError{Node: r.Node, Error: r.Err.Error()})
			continue
		}
		parts = append(parts, part)
	}
	return parts, missing
}

// serveNodes lets nodes GET the routes. They need no login, because the port between nodes has checked them.
func (s *Server) serveNodes(routes *http.ServeMux) {
	s.srv.HandleQueries(func(ctx context.Context, target string) ([]byte, error) {
		r, err := http.NewRequestWithContext(context.WithValue(ctx, askedByNode{}, true), http.MethodGet, target, http.NoBody)
		if err != nil {
			return nil, err
		}
		w := &replyBuffer{header: http.Header{}, status: http.StatusOK}
		routes.ServeHTTP(w, r)
		if w.status == http.StatusOK {
			return w.body, nil
		}
		failure := api.Error{Error: fmt.Sprintf("status %d", w.status)}
		_ = json.Unmarshal(w.body, &failure) // without an api.Error the status remains
		return nil, errors.New(failure.Error)
	})
}

// replyBuffer keeps a reply, or enough of it to show that it is too long.
type replyBuffer struct {
	header http.Header
	status int
	body   []byte
}

func (w *replyBuffer) Header() http.Header    { return w.header }
func (w *replyBuffer) WriteHeader(status int) { w.status = status }

func (w *replyBuffer) Write(b []byte) (int, error) {
	w.body = append(w.body, b[:min(len(b), server.MaxQueryReply+1-len(w.body))]...)
	return len(b), nil
}
