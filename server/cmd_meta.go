package server

import (
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/shard"
)

// memcached's meta commands: mg, ms, md, ma and me.

func (e *executor) metaGet(req *protocol.Request) {
	if !e.routes.Alone() && plainRead(req) && e.readElsewhere(req, req.Key) {
		return
	}
	q := lease.Meta{
		Vivify:     req.HasVivify,
		Unmarked:   req.NoBump,
		Touch:      req.HasTTL,
		TouchFirst: req.Echo.Before('T', 'R'),
		By:         e.owner.By,
	}
	if req.HasVivify {
		q.VivifyUntil = e.at.expiresAt(req, req.Echo.Flags, 0, true)
		if req.HasNewCAS {
			q.VivifyAs = req.NewCAS
		}
	}
	if req.HasTTL {
		q.Expires = e.at.expiry(req.TTL)
	}
	if until := e.at.expiry(req.RecacheTTL); req.HasRecache && until > e.at.now {
		q.RefreshBelow = until - e.at.now
	}
	e.meta = metaViewer{executor: e, req: req}
	found, err := e.owner.Meta(e.at.now, shard.Hash(req.Key), req.Key, q, &e.meta)
	switch {
	case err != nil:
		e.fail(req, err)
	case found && req.HasTTL:
		e.count(req.Verb, outcomeTouched)
	case found:
		e.count(req.Verb, outcomeHit)
	default:
		e.count(req.Verb, outcomeMiss)
		e.out = protocol.AppendMetaMiss(e.out, &req.Echo)
	}
}

// expiresAt returns the expiry of an item after the given flags. was is the expiry before them.
// T and N count in the order of the flags.
func (r reading) expiresAt(req *protocol.Request, flags []byte, was int64, created bool) int64 {
	for _, f := range flags {
		switch {
		case f == 'T':
			was = r.expiry(req.TTL)
		case f == 'N' && created:
			was = r.expiry(req.VivifyTTL)
		}
	}
	return was
}

// edit executes one step of the editor under the bucket's lock.
func (e *executor) edit(req *protocol.Request, step func(*editor, *lease.Current) lease.Edit) (shown uint64, err error) {
	ed := &e.editor
	ed.req, ed.at, ed.step, ed.maxItem = req, e.at, step, e.srv.cfg.MaxItem
	if req.Verb == protocol.VerbMS && ed.mode() == 'S' {
		shown, err = e.owner.Overwrite(e.at.now, shard.Hash(req.Key), req.Key, ed)
	} else {
		shown, err = e.owner.Edit(e.at.now, shard.Hash(req.Key), req.Key, ed)
	}
	ed.req = nil
	if cap(ed.scratch) > reply.FirstBuffer {
		ed.scratch = nil
	}
	return shown, err
}

func (e *executor) metaSet(req *protocol.Request) {
	if e.srv.leaseOnly(req.Key) {
		e.count(req.Verb, outcomeNotStored)
		e.out = protocol.AppendMetaStored(e.out, &req.Echo, protocol.MetaNotStored, len(req.Body), 0)
		return
	}
	shown, err := e.edit(req, (*editor).store)
	if err != nil {
		e.fail(req, err)
		return
	}
	size := len(req.Body)
	if e.editor.result == editStored {
		size = e.editor.newSize
	}
	e.countEdit(req)
	e.countCompare(req)
	e.out = protocol.AppendMetaStored(e.out, &req.Echo, metaOutcome(e.editor.result), size, shown)
}

func (e *executor) metaDelete(req *protocol.Request) {
	if _, err := e.edit(req, (*editor).remove); err != nil {
		e.fail(req, err)
		return
	}
	e.countEdit(req)
	e.out = protocol.AppendMetaOutcome(e.out, &req.Echo, metaOutcome(e.editor.result))
}

func (e *executor) metaCount(req *protocol.Request) {
	e.editor.result = editNotFound
	var shown uint64
	if !e.srv.leaseOnly(req.Key) {
		var err error
		if shown, err = e.edit(req, (*editor).count); err != nil {
			e.fail(req, err)
			return
		}
	}
	e.countEdit(req)
	e.countMeta(req)
	switch e.editor.result {
	case editNonNumeric:
		e.out = protocol.AppendClientError(e.out, protocol.TextNonNumeric)
	case editStored:
		e.out = protocol.AppendMetaNumber(e.out, &req.Echo, e.editor.number, e.at.ttl(e.editor.expires), shown)
	default:
		e.out = protocol.AppendMetaOutcome(e.out, &req.Echo, metaOutcome(e.editor.result))
	}
}

// metaDebug executes me.
func (e *executor) metaDebug(req *protocol.Request) {
	v, err := e.owner.Inspect(e.at.now, shard.Hash(req.Key), req.Key)
	switch {
	case err != nil:
		e.fail(req, err)
	case !v.Found || v.Item.StaleUntil != 0:
		e.count(req.Verb, outcomeMiss)
		e.out = append(e.out, protocol.LineEN...)
	default:
		e.count(req.Verb, outcomeHit)
		e.out = protocol.AppendMetaDebug(e.out, &protocol.ItemInfo{
			Key:      req.Key,
			Expires:  e.at.ttl(v.Item.Expires),
			Accessed: max(0, e.at.now-v.Item.Accessed) / second,
			CAS:      v.Item.Shown(),
			Fetched:  v.Item.Fetched,
			Class:    1,
			Size:     uint64(len(req.Key) + len(v.Item.Value)),
		})
	}
}

func metaOutcome(r editResult) protocol.MetaOutcome {
	switch r {
	case editStored:
		return protocol.MetaDone
	case editExists:
		return protocol.MetaExists
	case editNotFound:
		return protocol.MetaNotFound
	}
	return protocol.MetaNotStored
}
