package server

import (
	"bytes"

	"github.com/leasecache/leasecache/protocol"
)

// overloaded is the reply to a rejected read. It does not begin with "unavailable": clients would repeat
// the read through other nodes, which forward it to this one.
const overloaded = "SERVER_ERROR overloaded; nothing was done\r\n"

func (c *client) Overdue(n int) { c.overdue = n }

// shed rejects an overdue request of an overloaded node if it is a mere read, and reports whether it did.
// It extends e.raw over the overdue reads of the same verb that follow, and rejects them without parsing:
// at three times the capacity, a rejection may cost only a tenth of a read.
func (e *executor) shed(req *protocol.Request) bool {
	if !mereRead(req) {
		return false
	}
	e.out = append(e.out, overloaded...)
	e.count(req.Verb, outcomeUnavailable)
	rejected := uint64(1)
	start := []byte(req.Verb.String() + " ")
	for req.Verb != protocol.VerbMG && e.raw.to < e.overdue && len(e.out) < e.batchBytes {
		next := e.batch[e.raw.to:]
		end := bytes.IndexByte(next, '\n')
		if end < 0 || !bytes.HasPrefix(next, start) {
			break
		}
		e.raw.to += end + 1
		e.out = append(e.out, overloaded...)
		e.count(req.Verb, outcomeUnavailable)
		rejected++
	}
	e.srv.transport.Counters.Shed.Add(rejected)
	return true
}

// mereRead reports whether a request can be left out without keeping any value for longer. Many clients
// ignore the errors of other commands, and a read that sets a time to live may be meant to end a value.
func mereRead(req *protocol.Request) bool {
	switch req.Verb {
	case protocol.VerbGet, protocol.VerbGets, protocol.VerbLeaseGet, protocol.VerbLG:
		return true
	case protocol.VerbMG:
		return !req.HasTTL && !req.HasVivify && !req.HasRecache && !req.HasNewCAS
	}
	return false
}
