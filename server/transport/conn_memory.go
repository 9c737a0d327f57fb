package transport

import (
	"github.com/leasecache/leasecache/internal/buffers"
	"github.com/leasecache/leasecache/server/reply"
)

// maxGrowth limits how far the buffer for a long line grows beyond its content, unless a quarter of the content is more.
const maxGrowth = 256 << 10

// room returns a buffer with room for more, which shrinks after a large request. Once a value has filled the first buffer, it gets one for its
// whole length. If the budget lacks that memory, room returns the old buffer and how much to wait for. A line has no known length, so it
// cannot wait, and ok is false.
func (c *connState) room(buf []byte, have int) (_ []byte, lacks int, ok bool) {
	if have == 0 {
		c.trim()
	}
	if c.advanced {
		buf = c.shrunk(buf, have)
	}
	c.advanced = false
	size := len(buf)
	switch whole, want := c.handler.Size(), c.handler.Want(); {
	case have == 0 && size > c.t.Budget.Keep():
		size = reply.FirstBuffer
	case whole > size && have >= reply.FirstBuffer:
		size = buffers.Size(whole)
		if more := size - len(buf); c.granted < more {
			if !c.t.Budget.Reserve(more) {
				c.recount(len(buf))
				c.handler.AwaitsMemory()
				return buf, more, true
			}
			c.granted += more
		}
	case whole == 0 && size-have < want && (have == size || !c.t.Budget.Tight()):
		size = buffers.Size(max(have+want, min(2*size, have+max(maxGrowth, have/4))))
		if !c.t.Budget.Take(size - len(buf)) {
			return buf, 0, false
		}
		c.granted += size - len(buf)
	}
	c.recount(size)
	if size != len(buf) {
		buf = resized(buf, have, size)
	}
	return buf, 0, true
}

// shrunk gives up the room of a large request that is done, if memory is scarce. So each request of a pipeline waits in line. Otherwise:
//
//	1 A large set gets room, and is done. 2 The get behind it waits, and keeps that room. 3 All who have memory wait, so the next set gets more.
func (c *connState) shrunk(buf []byte, have int) []byte {
	if len(buf) > 2*max(have, reply.FirstBuffer) && c.t.Budget.Tight() {
		return resized(buf, have, buffers.Size(max(have, reply.FirstBuffer)))
	}
	return buf
}

// recount updates the budget for a buffer of the given size and the connection's own memory for replies. That ends a reservation.
func (c *connState) recount(size int) {
	counted := max(0, size-reply.FirstBuffer)
	if size > 0 {
		counted += max(0, cap(c.out)-reply.FirstBuffer)
	}
	if more := counted - c.counted - c.granted; more != 0 {
		c.t.Budget.Add(more)
	}
	c.counted, c.granted = counted, 0
}
