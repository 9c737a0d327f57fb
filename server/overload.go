package server

import (
	"bytes"

	"github.com/leasecache/leasecache/protocol"
)

// overloaded is the reply to a rejected read. It does not begin with "unavailable": clients would repeat
// the read through other nodes, which forward it to this one. It is short, because sending it is most of the cost of a rejection.
const overloaded = "SERVER_ERROR overloaded\r\n"

func (c *clientConn) Overdue(n int) { c.overdue = n }

// shed rejects an overdue request of an overloaded node if it is a mere read, and reports whether it did.
// It extends e.raw over the overdue reads of the same verb that follow, and rejects them without parsing:
// at three times the capacity, a rejection may cost only a tenth of a read.
func (e *executor) shed(req *protocol.Request) bool {
	if !mereRead(req) {
		return false
	}
	out, at, rejected := append(e.out, overloaded...), e.raw.to, uint64(1)
	for start := req.Verb.String() + " "; req.Verb != protocol.VerbMG && at < e.overdue && len(out) < e.batchBytes; rejected++ {
		next := e.batch[at:]
		end := bytes.IndexByte(next, '\n')
		if end < len(start) || string(next[:len(start)]) != start {
			break
		}
		out, at = append(out, overloaded...), at+end+1
	}
	e.out, e.raw.to = out, at
	e.count(req.Verb, outcomeUnavailable)
	e.outcomes.n += rejected - 1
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
