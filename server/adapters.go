package server

import (
	"github.com/leasecache/leasecache/server/internal/command"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard"
)

// transportHost is the Server for its transport.
type transportHost struct{ srv *Server }

var _ transport.Host = transportHost{}

func (h transportHost) Now() int64 { return h.srv.clock.Now() }

func (h transportHost) Session() shard.Session { return h.srv.session.Live() }

// Connected records the number of open connections. It also ends the watchers when the server stops and no other connections are left.
func (h transportHost) Connected(open, streams int) {
	h.srv.trimmer.connected(open)
	if open == streams && h.srv.ctx.Err() != nil {
		h.srv.watchers.Close()
	}
}

func (h transportHost) NewWorker(thread int) transport.Worker {
	return h.srv.commands.NewWorker(thread)
}

// commandHost is the Server for the commands that concern the whole node.
type commandHost struct{ srv *Server }

var _ command.Server = commandHost{}

func (h commandHost) ResetStats()                 { h.srv.resetStats() }
func (h commandHost) SetMemory(bytes int64) error { return h.srv.setMemory(bytes) }

func (h commandHost) ShardMap() (m shard.Map) {
	if routed := h.srv.routes.Map(); routed != nil {
		m = *routed
	} else {
		m = h.srv.cfg.Keeper.Map(h.srv.Addr().String())
	}
	m.Followed = h.srv.proofs.Coverage().Prefixes() // a node gets them before the map with their version
	return m
}

func (h commandHost) Page(from owner.Position, limit int) ([]owner.PageKey, owner.Position, error) {
	owned, next, err := h.srv.ClusterPage(h.srv.ctx, from, nil, limit)
	keys := make([]owner.PageKey, len(owned))
	for i, k := range owned {
		keys[i] = k.PageKey
	}
	return keys, next, err
}
