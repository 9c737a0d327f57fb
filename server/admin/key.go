package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/server/internal/holders"
	"github.com/leasecache/leasecache/server/owner"
)

// keyState returns the state of the key in a request, and the time to which it applies.
func (s *Server) keyState(r *http.Request) (key []byte, v owner.KeyView, now int64, err error) {
	if key, err = keyOf(r.URL.Query()); err != nil {
		return nil, v, 0, err
	}
	if v, now, err = s.srv.Inspect(key); err != nil {
		err = s.ownerError(key, err)
	}
	return key, v, now, err
}

// keyIsInShard begins each error about the owner of a key.
const keyIsInShard = "the key is in shard"

// ownerError replaces the error of a node that does not serve the key. The new error names the owner.
func (s *Server) ownerError(key []byte, err error) error {
	if errors.Is(err, durable.ErrAway) {
		id, _ := s.srv.OwnerOf(key)
		nodes := cmp.Or(strings.Join(s.cluster.Overview().Shards[id].WaitsFor, " or "), "a node that has just returned")
		return httpError{http.StatusServiceUnavailable, fmt.Sprintf("%s %d, whose durable keys wait for %s: "+
			"no serving node has their values", keyIsInShard, id, nodes)}
	}
	if !errors.Is(err, owner.ErrNotOwner) || s.cluster == nil {
		return err
	}
	id, node := s.srv.OwnerOf(key)
	v := s.cluster.Overview()
	if node == v.Node {
		why := "is moving or opening it: try again"
		if errors.Is(err, owner.ErrNoSession) {
			why = "has no session, so it serves nothing: leasectl doctor says why"
		}
		return httpError{http.StatusServiceUnavailable, fmt.Sprintf("%s %d, and its owner %s %s", keyIsInShard, id, node, why)}
	}
	for _, n := range v.Nodes {
		if n.ID == node && n.Admin != "" {
			text := fmt.Sprintf("%s %d, which %s owns: ask that node, --server %s", keyIsInShard, id, node, n.Admin)
			return httpError{http.StatusConflict, text}
		}
	}
	return httpError{http.StatusConflict, fmt.Sprintf("%s %d, which has no owner at present", keyIsInShard, id)}
}

func checkKey(key []byte) error {
	if len(key) == 0 || len(key) > maxKey {
		return badRequest("a key has 1 to %d bytes", maxKey)
	}
	return nil
}

func (s *Server) inspect(r *http.Request) (any, error) {
	key, v, now, err := s.keyState(r)
	if err != nil {
		return nil, err
	}
	out := api.Inspect{
		Name: api.NameOf(key), Shard: uint32(v.Shard.ID), Epoch: uint64(v.Shard.State.Epoch),
		Answer: s.answerOf(key, &v), Value: hideTags(r, valueJSON(&v, now)), Lease: leaseJSON(v.Shard.ID, &v.Lease, v.Found),
		Parked: int64(v.Lease.Waiting), Intents: intentsJSON(v.Shard.ID, &v.Lease),
		LastVoid: api.Token(v.Lease.Void), ShardState: stateOf(&v.Shard.State),
		DoubtBelow: api.Token(v.Shard.State.FenceBelow()), ClosedForMS: millis(v.Shard.State.ClosedFor),
		Copies: holdersJSON(v.Holders),
	}
	out.Durable = s.srv.Durable().Cover(key)
	if out.Durable {
		out.Backup = s.cluster.Overview().Shards[v.Shard.ID].Backup
	}
	out.Doubts, out.DoubtWriters = doubtsJSON(&v.Lease)
	if !fromNode(r.Context()) { // that node does it, with the rights of its user
		s.addParts(r, key, &out)
	}
	return out, nil
}

func holdersJSON(views []holders.View) (list []api.Holder) {
	for _, v := range views {
		list = append(list, api.Holder{
			Name:    api.NameOf([]byte(v.Name)),
			Client:  clientOf(server.OriginOfHolder(v)),
			IdleMS:  v.Idle.Milliseconds(),
			LateMS:  v.Debt.Milliseconds(),
			Demoted: v.Demoted,
		})
	}
	return list
}

// answerOf derives what an lg without flags would get from the reply to a peek: for such a
// reader a stale value is a miss, and a miss gives a lease or a wait.
func (s *Server) answerOf(key []byte, v *owner.KeyView) string {
	switch {
	case v.Answer.Kind == lease.UseSource && v.Shard.State.ClosedFor > 0:
		return api.AnswerClosed
	case v.Answer.Kind == lease.UseSource && v.Answer.Quarantined:
		return api.AnswerQuarantined
	case v.Answer.Unproven:
		return api.AnswerUnproven
	case v.Answer.Kind == lease.UseSource:
		return api.AnswerDoubt
	case v.Answer.Kind == lease.Hit && !v.Answer.Stale:
		return api.AnswerHit
	case s.srv.Durable().Cover(key):
		return api.AnswerDurable
	case v.Lease.Lease != 0 && v.Lease.LeaseLeft > 0:
		return api.AnswerWait
	}
	return api.AnswerLease
}

func valueJSON(v *owner.KeyView, now int64) *api.Value {
	if !v.Found {
		return nil
	}
	it := &v.Item
	out := &api.Value{
		Size: len(it.Value), Flags: it.Flags, Version: api.Token(it.Version), CAS: it.Shown(), Stale: v.Answer.Stale,
		TTLMS: -1, AgeMS: millis(max(0, now-it.Stored)), IdleMS: millis(max(0, now-it.Accessed)), Fetched: it.Fetched, Tags: []string{},
		Tier: api.TierMemory, OfFormerHistory: v.OfFormerHistory,
	}
	if v.OnDisk {
		out.Tier = api.TierDisk
	}
	if it.Expires != 0 {
		out.TTLMS = millis(max(0, it.Expires-now))
	}
	for _, tag := range lease.Tags(it.Tags) {
		out.Tags = append(out.Tags, string(tag))
	}
	return out
}

// hideTags removes the tags of other tenants from a value, which may be nil. A node that asks does that itself, for its user.
func hideTags(r *http.Request, v *api.Value) *api.Value {
	if v != nil && !fromNode(r.Context()) {
		v.Tags = slices.DeleteFunc(v.Tags, func(tag string) bool { return !maySee(r, api.Name{Key: tag}) })
	}
	return v
}

func (s *Server) get(r *http.Request) (any, error) {
	key, v, now, err := s.keyState(r)
	if err != nil {
		return nil, err
	}
	out := api.Get{Name: api.NameOf(key), Answer: s.answerOf(key, &v), Found: v.Found && !v.Answer.Stale, Data: []byte{}}
	if out.Found {
		out.Meta, out.Data = hideTags(r, valueJSON(&v, now)), v.Item.Value
	}
	return out, nil
}
