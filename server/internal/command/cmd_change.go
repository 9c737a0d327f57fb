package command

import (
	"errors"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/edit"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// memcached's commands that change an item: append, prepend, cas, incr and decr.

// change executes append, prepend and cas.
func (e *executor) change(req *protocol.Request) {
	e.node.Stats.Prefixes.Set(req.Key)
	if e.node.leaseOnly(req.Key) {
		e.replyLine(req, protocol.LineNotStored, stats.NotStored)
		return
	}
	_, err := e.edit(req)
	if err == nil {
		e.countCompare(req)
	}
	switch {
	case errors.Is(err, memory.ErrTooLarge):
		e.replyLine(req, "SERVER_ERROR "+protocol.TextTooLarge+"\r\n", stats.TooLarge)
	case err != nil:
		e.fail(req, err)
	case e.editor.Result == edit.Stored:
		e.replyLine(req, protocol.LineStored, stats.Stored)
	case e.editor.Result == edit.Exists:
		e.replyLine(req, protocol.LineExists, stats.NotStored)
	case e.editor.Result == edit.NotFound:
		e.replyLine(req, protocol.LineNotFound, stats.Miss)
	default:
		e.replyLine(req, protocol.LineNotStored, stats.NotStored)
	}
}

func (e *executor) incr(req *protocol.Request) {
	if e.node.leaseOnly(req.Key) {
		e.replyLine(req, protocol.LineNotFound, stats.Miss)
		return
	}
	_, err := e.edit(req)
	switch {
	case err != nil:
		e.fail(req, err)
	case e.editor.Result == edit.Stored:
		e.count(req.Verb, stats.Hit)
		e.countInPlace()
		if !req.NoReply {
			e.out = protocol.AppendNumber(e.out, e.editor.Number)
		}
	case e.editor.Result == edit.NonNumeric:
		e.replyLine(req, "CLIENT_ERROR "+protocol.TextNonNumeric+"\r\n", stats.Error)
	default:
		e.replyLine(req, protocol.LineNotFound, stats.Miss)
	}
}
