package server

import (
	"errors"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// memcached's commands that change an item: append, prepend, cas, incr, decr and gat.

// change executes append, prepend and cas.
func (e *executor) change(req *protocol.Request) {
	e.srv.prefixes.set(req.Key)
	if e.srv.leaseOnly(req.Key) {
		e.replyLine(req, protocol.LineNotStored, outcomeNotStored)
		return
	}
	_, err := e.edit(req, (*editor).store)
	if err == nil {
		e.countCompare(req)
	}
	switch {
	case errors.Is(err, memory.ErrTooLarge):
		e.replyLine(req, "SERVER_ERROR "+tooLarge+"\r\n", outcomeTooLarge)
	case err != nil:
		e.fail(req, err)
	case e.editor.result == editStored:
		e.replyLine(req, protocol.LineStored, outcomeStored)
	case e.editor.result == editExists:
		e.replyLine(req, protocol.LineExists, outcomeNotStored)
	case e.editor.result == editNotFound:
		e.replyLine(req, protocol.LineNotFound, outcomeMiss)
	default:
		e.replyLine(req, protocol.LineNotStored, outcomeNotStored)
	}
}

func (e *executor) incr(req *protocol.Request) {
	if e.srv.leaseOnly(req.Key) {
		e.replyLine(req, protocol.LineNotFound, outcomeMiss)
		return
	}
	_, err := e.edit(req, (*editor).count)
	switch {
	case err != nil:
		e.fail(req, err)
	case e.editor.result == editStored:
		e.count(req.Verb, outcomeHit)
		e.countInPlace()
		if !req.NoReply {
			e.out = protocol.AppendNumber(e.out, e.editor.number)
		}
	case e.editor.result == editNonNumeric:
		e.replyLine(req, "CLIENT_ERROR "+protocol.TextNonNumeric+"\r\n", outcomeError)
	default:
		e.replyLine(req, protocol.LineNotFound, outcomeMiss)
	}
}

// getAndTouch executes gat for one key.
func (e *executor) getAndTouch(req *protocol.Request, key []byte) (found bool, err error) {
	e.reader.viewer = viewer{executor: e, key: key, cas: req.Verb == protocol.VerbGats}
	return e.owner.GetAndTouch(e.at.now, shard.Hash(key), key, e.at.expiry(req.Exptime), &e.reader.viewer)
}
