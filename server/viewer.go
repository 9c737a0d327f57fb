package server

import (
	"bytes"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/owner"
)

// viewer composes the reply to a hit, under the bucket's lock.
type viewer struct {
	executor *executor
	key      []byte
	cas      bool
}

var _ owner.Viewer = (*viewer)(nil)

func (v *viewer) View(it *lease.Item) {
	e := v.executor
	e.watched.valueSize = len(it.Value)
	if v.cas {
		e.out = protocol.AppendValueCAS(e.out, v.key, it.Flags, it.Value, it.Shown())
	} else {
		e.out = protocol.AppendValue(e.out, v.key, it.Flags, it.Value)
	}
}

func (v *viewer) ViewValue(flags uint32, value []byte) {
	e := v.executor
	e.watched.valueSize = len(value)
	e.out = protocol.AppendValue(e.out, v.key, flags, value)
}

func (v *viewer) ViewHit(key []byte, flags uint32, value []byte) (more bool) {
	e := v.executor
	e.out = protocol.AppendValue(e.out, key, flags, value)
	return len(e.out) < e.batchBytes
}

// metaViewer composes the reply to a hit of mg, under the bucket's lock.
type metaViewer struct {
	executor *executor
	req      *protocol.Request
}

func (v *metaViewer) ViewMeta(m *lease.MetaView) {
	e, req, it := v.executor, v.req, &m.Item
	e.tally.AddMetaFound(m.Stub, m.Stale)
	if !m.Stub || !m.Won {
		e.watched.valueSize = len(it.Value)
	}
	expires := it.Expires
	if i := bytes.IndexByte(req.Echo.Flags, 't'); i >= 0 {
		created := m.Stub && m.Won
		if created {
			expires = 0
		}
		expires = e.at.ExpiresAt(req, req.Echo.Flags[:i], expires, created)
	}
	reply := protocol.MetaItem{
		Value:       it.Value,
		ClientFlags: it.Flags,
		TTL:         e.at.TTL(expires),
		CAS:         it.Shown(),
		Fetched:     it.Fetched,
		Won:         m.Won,
		Stale:       m.Stale,
		Leased:      m.Taken,
	}
	if !m.Stub {
		reply.Idle = uint32(max(0, e.at.Now-it.Accessed) / clock.Second)
	}
	same := req.HasCompareCAS && req.CompareCAS == reply.CAS
	e.out = protocol.AppendMetaGet(e.out, &req.Echo, &reply, req.Echo.Wants('v') && !same)
}
