package admin

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

// inspectOnOwner returns the state of a key, and for the dashboard its events. It asks the key's owner, whose admin port a
// browser may not reach.
func (s *Server) inspectOnOwner(r *http.Request) (any, error) {
	key, err := keyOf(r.URL.Query())
	if err != nil {
		return nil, err
	}
	id, node := s.srv.OwnerOf(key)
	if node == "" {
		return nil, httpError{http.StatusServiceUnavailable, fmt.Sprintf("%s %d, which has no owner at present", keyIsInShard, id)}
	}
	found, missing := decodeReplies[api.Inspect](s.ask(r.Context(), []string{node}, api.PathInspect, r.URL.Query()))
	if len(missing) > 0 {
		return nil, httpError{http.StatusServiceUnavailable, s.ownerFailure(key, id, missing[0])}
	}
	found[0].Value = hideTags(r, found[0].Value)
	s.addParts(r, key, &found[0])
	if !r.URL.Query().Has("server") {
		return api.OwnedKey{Inspect: found[0], Node: node}, nil
	}
	events, err := s.events(r)
	if err != nil {
		return nil, err
	}
	return api.OwnedKey{Inspect: found[0], Node: node, Events: events.(api.Events), Trace: s.flagsFor(r).Trace(found[0].Name)}, nil
}

// ownerFailure says why the owner of a key has not described it.
func (s *Server) ownerFailure(key []byte, id shard.ID, e api.NodeError) string {
	switch {
	case strings.HasPrefix(e.Error, keyIsInShard):
		return e.Error
	case strings.Contains(e.Error, "connection refused") && s.srv.Durable().Cover(key):
		return fmt.Sprintf("%s %d, and its owner %s is down; %s", keyIsInShard, id, e.Node, s.otherCopy(id))
	case strings.Contains(e.Error, "connection refused"):
		return fmt.Sprintf("%s %d, and its owner %s is down; if a majority of the voters runs, another node soon takes the shard",
			keyIsInShard, id, e.Node)
	}
	return fmt.Sprintf("no reply from the key's owner %s: %s", e.Node, strings.TrimPrefix(e.Error, e.Node+": "))
}

// otherCopy says where else the durable values of a shard are, whose owner is down.
func (s *Server) otherCopy(id shard.ID) string {
	switch sh := s.cluster.Overview().Shards[id]; {
	case len(sh.WaitsFor) > 0:
		return "its durable keys wait for " + strings.Join(sh.WaitsFor, " or ")
	case sh.Backup == "":
		return "its durable keys wait for that node, because they have no backup"
	default:
		return "its backup " + sh.Backup + " takes the shard if it runs, and if a majority of the voters does"
	}
}
