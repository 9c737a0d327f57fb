package admin

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// fence is the command lf for a shard instead of a key. The request names the cluster whose fence
// was raised, because this address may now belong to a node of another cluster, to which the row
// does not apply.
func (s *Server) fence(r *http.Request) (any, error) {
	var req api.FenceRequest
	if err := decodeBody(r, &req); err != nil {
		return nil, err
	}
	_, cluster, _ := s.srv.Node()
	switch {
	case req.Cluster != cluster:
		return nil, httpError{http.StatusConflict, fmt.Sprintf("this node is in cluster %s, but the fence belongs to cluster %q: fence the rows of %s", cluster, req.Cluster, cluster)}
	case req.Shard >= s.srv.ShardCount():
		return nil, badRequest("there is no shard %d: the shards are numbered from 0 to %d", req.Shard, s.srv.ShardCount()-1)
	case req.Token == 0:
		return nil, badRequest("the token of the fence is missing")
	}
	err := s.srv.Fence(r.Context(), shard.ID(req.Shard), lease.Token(req.Token))
	switch {
	case errors.Is(err, owner.ErrFuture):
		return nil, httpError{http.StatusConflict, fmt.Sprintf("shard %d is not cleared: %v", req.Shard, err)}
	case errors.Is(err, owner.ErrNotOwner):
		return nil, httpError{http.StatusConflict, fmt.Sprintf("this node does not own shard %d at present: ask the owner, which `leasectl shards --cluster` shows", req.Shard)}
	case err != nil:
		return nil, err
	}
	return api.Done{OK: true}, nil
}
