package command

import (
	"errors"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/shard"
)

// mcrouter's lease-get and lease-set, with this server's leases. ll is lease-get with a sign, which changes no history.

func (e *executor) leaseGetMcrouter(key []byte, sign uint64) (hit bool, err error) {
	e.viewer.key, e.viewer.cas = key, false
	hash := shard.Hash(key)
	if e.owner.PlainLeaseHit(e.at.Now, hash, key, sign, &e.viewer) {
		return true, nil
	}
	r := &e.mcrouter
	*r = mcrouterReader{executor: e, key: key}
	err = e.owner.Lease(e.at.Now, hash, key, lease.Read{Sign: sign, By: e.owner.By}, r)
	return r.hit, err
}

// mcrouterReader composes the reply for one key of a lease-get: a VALUE for a hit; otherwise an
// LVALUE with the token of the lease, or with 1 if the client gets no lease. It is never
// parked. It is used again for each key, so that hits allocate nothing.
type mcrouterReader struct {
	executor *executor
	key      []byte
	hit      bool
}

func (r *mcrouterReader) Park() lease.Reader { panic("server: a lease-get does not wait") }

func (r *mcrouterReader) Answer(a *lease.Answer) {
	e := r.executor
	switch a.Kind {
	case lease.Hit:
		r.hit = true
		e.prepareHit(a.Item.Value)
		e.out = protocol.AppendValue(e.out, r.key, a.Item.Flags, a.Item.Value)
	case lease.Granted:
		e.out = protocol.AppendLValue(e.out, r.key, uint64(a.Token), 0, nil)
	default:
		e.out = protocol.AppendLValue(e.out, r.key, protocol.HotMiss, 0, nil)
	}
}

func (e *executor) leaseSetMcrouter(req *protocol.Request) {
	it := lease.Item{Flags: req.ClientFlags, Value: req.Body, Expires: e.at.Expiry(req.Exptime)}
	reason, err := e.owner.Fill(e.at.Now, shard.Hash(req.Key), req.Key, lease.Token(req.Token), it, false)
	switch {
	case errors.Is(err, memory.ErrTooLarge):
		e.replyLine(req, "SERVER_ERROR "+protocol.TextTooLarge+"\r\n", stats.TooLarge)
	case err != nil:
		e.fail(req, err)
	case reason == lease.Stored:
		e.replyLine(req, protocol.LineStored, stats.Stored)
	default:
		e.replyLine(req, protocol.LineNotStored, stats.NotStored)
	}
}
