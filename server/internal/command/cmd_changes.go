package command

import (
	"bytes"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// listChanges executes lu. It concerns only this node, so it is never forwarded.
func (e *executor) listChanges(req *protocol.Request) {
	if !bytes.HasSuffix(req.Key, []byte(reserved.MarkerPrefix)) {
		e.count(req.Verb, stats.Error)
		e.out = protocol.AppendClientError(e.out, "the prefix of a list of changes must end with "+reserved.MarkerPrefix)
		return
	}
	changes, ok := e.owner.Changes(e.at.Now, req.Key, req.Ack, req.Near && e.node.mayGrantNear())
	if !ok {
		e.count(req.Verb, stats.Miss)
		e.out = protocol.AppendNoList(e.out, &req.Echo)
		return
	}
	e.count(req.Verb, stats.OK)
	e.out = protocol.AppendChanges(e.out, &req.Echo, &changes)
}
