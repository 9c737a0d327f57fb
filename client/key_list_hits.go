package client

import (
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// receiveHits delivers the hits of a list that are next in the buffer, all at once. They neither end the call, as END
// follows, nor have a lease that a caller which has left must release. All other replies take the way through match.
func (c *conn) receiveHits() {
	in, k := c.receiver.in, c.receiver.list
	i := k.matched
	for ; i < len(k.names); i++ {
		end := 1 + k.prefix + len(k.names[i])
		value, flags, n := in.parser.NextHit(in.buf[in.start:in.end], k.keys[1:end])
		if n == 0 {
			break
		}
		in.start += n
		k.keys = k.keys[end:]
		rep := &k.replies[i]
		rep.code, rep.flags, rep.value = protocol.CodeVA, flags, k.keep(value, len(k.names)-i)
	}
	hits := i - k.matched
	if hits == 0 {
		return
	}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	k.matched, c.mu.heard = i, now
	c.finishLocked(hits)
	for s := k.state.Load(); s&(callLeft|callFailed) == 0 && !k.state.CompareAndSwap(s, s+uint32(hits)); {
		s = k.state.Load()
	}
}
