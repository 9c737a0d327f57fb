package admin

import (
	"fmt"
	"net/http"

	"github.com/leasecache/leasecache/server/admin/api"
)

func (s *Server) signs(*http.Request) (any, error) {
	_, cluster, _ := s.srv.Node()
	out := api.Signs{Cluster: cluster, ShardCount: s.srv.ShardCount(), Shards: make(map[uint64]int)}
	for _, v := range s.srv.Shards() {
		out.Shards[v.State.History.Sign]++
	}
	return out, nil
}

// nameSign passes the sign of the database's history to the shards of this node. The request names its cluster, because this address
// may now belong to a node of another one.
func (s *Server) nameSign(r *http.Request) (any, error) {
	var req api.SignRequest
	if err := decodeBody(r, &req); err != nil {
		return nil, err
	}
	switch _, cluster, _ := s.srv.Node(); {
	case req.Cluster != cluster:
		return nil, httpError{http.StatusConflict, fmt.Sprintf("this node is in cluster %s, not in %.64q", cluster, req.Cluster)}
	case req.Sign == 0:
		return nil, badRequest("the sign is missing")
	}
	changed, refused := s.srv.NameHistory(req.Sign)
	if changed > 0 { // the audit log leaves these requests out
		s.log.Warn("a watcher has named a new history of the database", "sign", req.Sign, "shards", changed, "from", r.RemoteAddr)
	}
	return api.SignNamed{Changed: changed, Refused: refused}, nil
}
