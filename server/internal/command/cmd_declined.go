package command

import (
	"bytes"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// listChanges executes lu, which clients of 0.7.0 send. A node keeps no list, so such a client checks each result by its markers.
func (e *executor) listChanges(req *protocol.Request) {
	if !bytes.HasSuffix(req.Key, []byte(reserved.MarkerPrefix)) {
		e.count(req.Verb, stats.Error)
		e.out = protocol.AppendClientError(e.out, "the prefix of a list of changes must end with "+reserved.MarkerPrefix)
		return
	}
	e.count(req.Verb, stats.Miss)
	e.out = protocol.AppendNoList(e.out, &req.Echo)
}
