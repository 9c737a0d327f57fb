package command

import (
	"errors"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/shard"
)

// memcached's basic changes: set, add, replace, delete and touch. If a key is quarantined or in doubt, nothing is stored.

// replyLine appends a one-line reply, unless the request has noreply.
func (e *executor) replyLine(req *protocol.Request, line string, o stats.Outcome) {
	e.count(req.Verb, o)
	if !req.NoReply {
		e.out = append(e.out, line...)
	}
}

func (e *executor) store(req *protocol.Request, mode lease.Mode) {
	hash := shard.Hash(req.Key)
	e.node.Stats.Prefixes.Set(req.Key)
	if e.node.leaseOnly(req.Key) {
		e.replyLine(req, protocol.LineNotStored, stats.NotStored)
		return
	}
	it := lease.Item{Flags: req.ClientFlags, Expires: e.at.Expiry(req.Exptime), Value: req.Body}
	version, err := e.owner.Put(e.at.Now, hash, req.Key, mode, it)
	switch {
	case errors.Is(err, memory.ErrTooLarge):
		e.replyLine(req, "SERVER_ERROR "+protocol.TextTooLarge+"\r\n", stats.TooLarge)
	case err != nil:
		e.fail(req, err)
	case version == 0:
		e.replyLine(req, protocol.LineNotStored, stats.NotStored)
	default:
		e.replyLine(req, protocol.LineStored, stats.Stored)
	}
}

func (e *executor) delete(req *protocol.Request) {
	e.node.Stats.Prefixes.Delete(req.Key)
	found, err := e.owner.Delete(e.at.Now, shard.Hash(req.Key), req.Key)
	switch {
	case err != nil:
		e.fail(req, err)
	case found:
		e.replyLine(req, protocol.LineDeleted, stats.Hit)
	default:
		e.replyLine(req, protocol.LineNotFound, stats.Miss)
	}
}

func (e *executor) touch(req *protocol.Request) {
	found, err := e.owner.Touch(e.at.Now, shard.Hash(req.Key), req.Key, e.at.Expiry(req.Exptime))
	switch {
	case err != nil:
		e.fail(req, err)
	case found:
		e.replyLine(req, protocol.LineTouched, stats.Hit)
	default:
		e.replyLine(req, protocol.LineNotFound, stats.Miss)
	}
}
