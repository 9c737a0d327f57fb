package command

import (
	"encoding/json"
	"fmt"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// shardMap executes lm: the reply is the map, or that the client has the current one.
func (e *executor) shardMap(req *protocol.Request) {
	e.conn.HasMap = true
	m := e.node.Server.ShardMap()
	if req.HasMapVersion && req.MapVersion == m.Version {
		e.count(req.Verb, stats.OK)
		e.out = protocol.AppendMapCurrent(e.out, &req.Echo, m.Version)
		return
	}
	if e.at.Session == 0 && len(m.Durable) == 0 { // a node that starts may not have read its log yet
		m.Durable = e.node.Forwarder.Durable()
	}
	m.DurableUnknown = e.node.Forwarder.MayLackPrefixes()
	text, err := json.Marshal(m)
	if err != nil {
		e.fail(req, fmt.Errorf("cannot encode the shard map: %w", err))
		return
	}
	e.count(req.Verb, stats.OK)
	e.out = protocol.AppendMap(e.out, &req.Echo, m.Version, text)
}
