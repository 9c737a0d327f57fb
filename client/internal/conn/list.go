package conn

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// A list is a call that reads its first key with an lg, and the others with one lease-get. If the lg has a sign, that is an ll.

// BeginList adds the lg of a list, as Add does.
func (k *Call) BeginList(lg *protocol.Request, key string) error {
	k.Names, k.prefix = append(k.Names, key), len(k.factory.Namespace)
	k.sign = lg.Sign
	return k.Add(lg, []byte(key))
}

// AddKey adds a plain key to the lease-get of a list.
func (k *Call) AddKey(key string) {
	if k.want == 1 {
		k.req = k.appendListCommand(k.req)
		k.list = len(k.req)
	}
	req := append(k.req, ' ')
	if k.prefix > 0 {
		req = append(req, k.factory.Namespace...)
	}
	k.req, k.Names = append(req, key...), append(k.Names, key)
	k.want++
}

func (k *Call) appendListCommand(req []byte) []byte {
	if k.sign == 0 {
		return append(req, protocol.VerbLeaseGet.String()...)
	}
	req = append(req, protocol.VerbLL.String()...)
	return strconv.AppendUint(append(req, ' '), k.sign, 10)
}

// EndList completes the lease-get, if there is one. Its last reply is END.
func (k *Call) EndList() {
	if k.want > 1 {
		k.req = append(k.req, '\r', '\n')
		k.keys = k.req[k.list:]
		k.want++
		k.Replies = slices.Grow(k.Replies, k.want-1)[:k.want] // Release has cleared them
	}
}

// accept reports whether a reply belongs to the next request or key of the call: it repeats the opaque of the
// request, or the key.
func (k *Call) accept(a *arrival) bool {
	if k.keys == nil || k.matched == 0 {
		return (k.first + opaque(k.matched)).is(a.opaque)
	}
	if a.Code == protocol.CodeEnd {
		return k.matched == k.want-1
	}
	after, ok := bytes.CutPrefix(k.keys[1:], a.key)
	if !ok || len(a.key) == 0 || after[0] > ' ' {
		return false
	}
	k.keys = after
	return true
}

// endedBy returns how many replies of the call a reply stands for. An error ends a lease-get.
func (k *Call) endedBy(a *arrival) int {
	if k.keys != nil && k.matched > 0 && a.Code.Failed() {
		return k.want - k.matched
	}
	return 1
}

// receiveHits delivers the hits of a list that are next in the buffer, all at once. They neither end the call, as END
// follows, nor have a lease that a caller which has left must release. All other replies take the way through match.
func (c *Conn) receiveHits() {
	in, k := c.receiver.in, c.receiver.list
	i := k.matched
	for ; i < len(k.Names); i++ {
		end := 1 + k.prefix + len(k.Names[i])
		value, flags, n := in.parser.NextHit(in.buf[in.start:in.end], k.keys[1:end])
		if n == 0 {
			break
		}
		in.start += n
		k.keys = k.keys[end:]
		rep := &k.Replies[i]
		rep.Code, rep.Flags, rep.Value = protocol.CodeVA, flags, k.keep(value, len(k.Names)-i)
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
