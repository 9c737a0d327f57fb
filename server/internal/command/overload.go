package command

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strings"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/route"
)

// overloaded is the reply to a rejected read. It does not begin with "unavailable": clients would repeat
// the read through other nodes, which forward it to this one. It is short, because sending it is most of the cost of a rejection.
const overloaded = "SERVER_ERROR overloaded\r\n"

var manyOverloaded = strings.Repeat(overloaded, 128)

func (c *clientConn) Overdue(n int) { c.overdue = n }

// shed rejects an overdue request of an overloaded node if it is a mere read, and reports whether it did.
// It extends e.raw over the overdue reads of the same verb that follow, and rejects them without parsing:
// at three times the capacity, a rejection may cost only a tenth of a read.
func (e *executor) shed(req *protocol.Request) bool {
	if !route.MereRead(req) || e.node.Forwarder.MayNameDurable(req) {
		return false
	}
	more := 0
	if req.Verb == protocol.VerbMG { // an error would break the batch of its client
		e.out = route.AppendMiss(e.out, req)
	} else {
		var size int
		if len(e.node.Forwarder.Durable()) == 0 || !route.PlainRead(req) {
			most := (e.batchBytes - len(e.out)) / len(overloaded)
			more, size = leadingLines(e.batch[e.raw.to:], req.Verb.String()+" ", e.overdue-e.raw.to, most)
		}
		e.raw.to += size
		for left := (1 + more) * len(overloaded); left > 0; left -= len(manyOverloaded) {
			e.out = append(e.out, manyOverloaded[:min(left, len(manyOverloaded))]...)
		}
	}
	e.tally.Add(req.Verb, stats.Unavailable, 1+more)
	e.node.Transport.Shed.Add(uint64(1 + more))
	return true
}

// leadingLines returns the number and the size of the whole lines at the beginning of b that begin with prefix, before the offset
// end. It stops after most lines, and may leave out the last line of b.
//
// It searches eight bytes at a time. For short lines that is faster than a call of bytes.IndexByte.
func leadingLines(b []byte, prefix string, end, most int) (lines, size int) {
	const ones = 0x0101010101010101
	var padded [8]byte
	shift := 64 - 8*copy(padded[:], prefix)
	head := binary.LittleEndian.Uint64(padded[:])
	for ; lines < most && size < end && size+8 <= len(b); lines++ {
		if (binary.LittleEndian.Uint64(b[size:])^head)<<shift != 0 || len(prefix) > 8 && !bytes.HasPrefix(b[size:], []byte(prefix)) {
			break
		}
		for at := size; ; at += 8 {
			if at+8 > len(b) {
				return lines, size
			}
			word := binary.LittleEndian.Uint64(b[at:]) ^ '\n'*ones
			if zeros := (word - ones) &^ word & (0x80 * ones); zeros != 0 {
				size = at + bits.TrailingZeros64(zeros)/8 + 1
				break
			}
		}
	}
	return lines, size
}
