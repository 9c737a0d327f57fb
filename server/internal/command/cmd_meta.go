package command

import (
	"bytes"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/edit"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// memcached's meta commands: mg, ms, md, ma and me.

func (e *executor) metaGet(req *protocol.Request) {
	if !e.conn.Routes.Alone() && route.PlainRead(req) && e.readElsewhere(req, req.Key) {
		return
	}
	q := lease.Meta{
		Vivify:     req.HasVivify,
		Original:   req.Original,
		Unmarked:   req.NoBump,
		Touch:      req.HasTTL,
		Slides:     req.HasTTL && req.Echo.Wants('v'),
		TouchFirst: req.Echo.Before('T', 'R'),
		By:         e.owner.By,
	}
	if req.HasVivify {
		q.VivifyUntil = e.at.ExpiresAt(req, req.Echo.Flags, 0, true)
		if req.HasNewCAS {
			q.VivifyAs = req.NewCAS
		}
	}
	if req.HasTTL {
		q.Expires = e.at.Expiry(req.TTL)
	}
	if until := e.at.Expiry(req.RecacheTTL); req.HasRecache && until > e.at.Now {
		q.RefreshBelow = until - e.at.Now
	}
	e.meta = metaViewer{executor: e, req: req}
	found, err := e.owner.Meta(e.at.Now, shard.Hash(req.Key), req.Key, q, &e.meta)
	switch {
	case err != nil:
		e.fail(req, err)
	case found && req.HasTTL:
		e.count(req.Verb, stats.Touched)
	case found:
		e.count(req.Verb, stats.Hit)
	case req.Original:
		e.count(req.Verb, stats.Absent)
		e.out = protocol.AppendMetaMiss(e.out, &req.Echo)
	default:
		e.count(req.Verb, stats.Miss)
		e.out = protocol.AppendMetaMiss(e.out, &req.Echo)
	}
}

// edit executes a conditional command. e.editor then has its result.
func (e *executor) edit(req *protocol.Request) (shown uint64, err error) {
	return e.editor.Apply(&e.owner, req, e.at, e.node.Limits.MaxBody)
}

func (e *executor) metaSet(req *protocol.Request) {
	if e.node.leaseOnly(req.Key) {
		e.count(req.Verb, stats.NotStored)
		e.out = protocol.AppendMetaStored(e.out, &req.Echo, protocol.MetaNotStored, len(req.Body), 0)
		return
	}
	shown, err := e.edit(req)
	if err != nil {
		e.fail(req, err)
		return
	}
	size := len(req.Body)
	if e.editor.Result == edit.Stored {
		size = e.editor.NewSize
	}
	e.countEdit(req)
	e.countCompare(req)
	e.out = protocol.AppendMetaStored(e.out, &req.Echo, metaOutcome(e.editor.Result), size, shown)
}

func (e *executor) metaDelete(req *protocol.Request) {
	if _, err := e.edit(req); err != nil {
		e.fail(req, err)
		return
	}
	e.countEdit(req)
	e.out = protocol.AppendMetaOutcome(e.out, &req.Echo, metaOutcome(e.editor.Result))
}

func (e *executor) metaCount(req *protocol.Request) {
	e.editor.Result = edit.NotFound
	var shown uint64
	if !e.node.leaseOnly(req.Key) {
		var err error
		if shown, err = e.edit(req); err != nil {
			e.fail(req, err)
			return
		}
	}
	e.countEdit(req)
	e.countMeta(req)
	switch e.editor.Result {
	case edit.NonNumeric:
		e.out = protocol.AppendClientError(e.out, protocol.TextNonNumeric)
	case edit.Stored:
		e.out = protocol.AppendMetaNumber(e.out, &req.Echo, e.editor.Number, e.at.TTL(e.editor.Expires), shown)
	default:
		e.out = protocol.AppendMetaOutcome(e.out, &req.Echo, metaOutcome(e.editor.Result))
	}
}

// metaDebug executes me.
func (e *executor) metaDebug(req *protocol.Request) {
	v, err := e.owner.Inspect(e.at.Now, shard.Hash(req.Key), req.Key)
	switch {
	case err != nil:
		e.fail(req, err)
	case !v.Found || v.Item.StaleUntil != 0:
		e.count(req.Verb, stats.Miss)
		e.out = append(e.out, protocol.LineEN...)
	default:
		e.count(req.Verb, stats.Hit)
		e.out = protocol.AppendMetaDebug(e.out, &protocol.ItemInfo{
			Key:      req.Key,
			Expires:  e.at.TTL(v.Item.Expires),
			Accessed: max(0, e.at.Now-v.Item.Accessed) / clock.Second,
			CAS:      v.Item.Shown(),
			Fetched:  v.Item.Fetched,
			Class:    1,
			Size:     uint64(len(req.Key) + len(v.Item.Value)),
		})
	}
}

func metaOutcome(r edit.Result) protocol.MetaOutcome {
	switch r {
	case edit.Stored:
		return protocol.MetaDone
	case edit.Exists:
		return protocol.MetaExists
	case edit.NotFound:
		return protocol.MetaNotFound
	}
	return protocol.MetaNotStored
}

// metaViewer composes the reply to a hit of mg, under the bucket's lock.
type metaViewer struct {
	executor *executor
	req      *protocol.Request
}

func (v *metaViewer) ViewMeta(m *lease.MetaView) {
	e, req, it := v.executor, v.req, &m.Item
	if !req.Original { // the hit rate is about the reads that spare the database
		e.tally.AddMetaFound(m.Stub, m.Stale)
	}
	if !m.Stub || !m.Won {
		e.prepareHit(it.Value)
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
