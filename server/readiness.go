package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/shard"
)

// Ready returns nil if this node executes requests, here or on other nodes, and otherwise the
// reason.
func (s *Server) Ready() error {
	if err := s.canServe(); err != nil {
		return err
	}
	select {
	case <-s.listening:
		return nil
	default:
		return errors.New("the port for clients is not open yet")
	}
}

// canServe is Ready, whether or not clients can connect.
func (s *Server) canServe() error {
	if s.commands.StopsSoon() {
		return forward.ErrStopping
	}
	session := s.session.Live()
	if session == 0 {
		return errors.New("no session: the cluster has not confirmed this node yet")
	}
	return s.begun(session)
}

// AnnounceStop makes Ready report that this node stops. Requests are executed until Stop.
func (s *Server) AnnounceStop() { s.commands.AnnounceStop() }

// AwaitNewMaps waits until clients and nodes no longer treat this node as an owner, for at most two seconds. A stop calls it after the
// last shard has moved. Nobody can know whether a request was executed that meets the closing of its connection:
//
//	1 The last shard moves. 2 A client, whose map is 50 ms old, sends a count. 3 The node closes the connection.
func (s *Server) AwaitNewMaps(ctx context.Context) {
	const quiet, limit = 200 * time.Millisecond, 2 * time.Second
	if s.owner.Serving() > 0 || len(s.forwarder.Others()) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		before := s.commands.Misdirected()
		if nap.Sleep(ctx, quiet) != nil || s.commands.Misdirected() == before {
			return
		}
	}
}

// begun returns nil if all shards of this node have been open once in the session.
//
// Later a closed shard is on its way from one node to another, and its requests wait for that moment:
//
//	1 n2 is drained: its shards move, some at a time. 2 Each is closed at n2 before the map changes,
//	and assigned to n1 before n1 opens it. 3 If such shards counted, load balancers would take both
//	nodes out of service until the last shard has moved.
func (s *Server) begun(session shard.Session) error {
	if s.begunSession.Load() == uint64(session) {
		return nil
	}
	m := s.routes.Map()
	if m == nil {
		if s.cfg.Peers == nil {
			return nil // without a cluster, it owns all shards
		}
		return errors.New("no shard map yet")
	}
	owned, ours := 0, 0
	for _, o := range m.Owners {
		if o == shard.NoOwner {
			continue
		}
		owned++
		if m.Nodes[o].ID == s.cfg.Keeper.Node() {
			ours++
		}
	}
	if owned == 0 {
		return errors.New("no shard has an owner yet")
	}
	if open := s.owner.Serving(); open < ours {
		return fmt.Errorf("%d of this node's %d shards are open", open, ours)
	}
	s.begunSession.Store(uint64(session))
	return nil
}
