package client

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// A list reads many keys of one node by one lease-get. That costs client and server less than an lg for each
// key, and has the same rules: the reply is a value or a lease. (A get has other rules: it returns a value
// that md I has marked as stale.) But a miss without a lease has no reason there, so lg reads its key again.
//
// The node forwards a lease-get for keys that it does not own, and does not say so. Therefore a list begins with
// an lg with the flag n, for a key chosen at random. If that key has moved, the reply names the new owner, and
// the client gets the new shard map.
type list struct {
	route route
	on    *conn // nil if lg must read the keys
	call  *call
}

const (
	minList = 4            // keys of a GetMulti that uses lists; two or three cost the same by lg
	maxList = maxBatch - 1 // keys of a list; END is one more reply
)

// mayList reports whether lists can replace lg. A client that never reads the shard map does not know
// whether its node owns the keys. If the node cannot reach an owner, the leases that others have granted for
// the same lease-get are lost.
func (c *Client) mayList(o *LeaseOptions, keys int) bool {
	return keys >= minList && o.Length == 0 && o.Refresh == 0 && !o.Stale && c.o.MapEvery > 0
}

// lists are the lists of one GetMulti.
type lists struct {
	m     *multi
	ctx   context.Context
	req   *protocol.Request // the lg
	limit time.Duration
	until time.Time // see route

	open []*list // not sent yet, one for each node
	sent []*list
	rest []string // the keys that lg must read
	hits uint64

	name [protocol.MaxKey]byte // memory for a key with its namespace
}

// read reads keys, and notes their results in m or adds them to rest.
func (s *lists) read(keys []string) {
	t := s.m.c.table.Load()
	first := rand.IntN(len(keys))
	longest := protocol.MaxKey - len(t.namespace) // Options.Namespace is plain
	for _, part := range [][]string{keys[first:], keys[:first]} {
		for _, key := range part {
			if len(key) > longest || !protocol.PlainKey([]byte(key)) || !s.add(t, key) {
				s.rest = append(s.rest, key)
			}
		}
	}
	alone := len(s.open) == 1 && len(s.sent) == 0
	for _, l := range s.open {
		s.send(l, alone)
	}
	for _, l := range s.sent {
		s.receive(l)
	}
	s.m.c.stats.hits.Add(s.hits)
}

// add adds a key to the list of its owner.
func (s *lists) add(t *table, key string) bool {
	n := t.nodes[0]
	if t.owners != nil {
		n = t.owners[shard.Of(append(append(s.name[:0], t.namespace...), key...), t.shards)]
	}
	if n == nil {
		return false
	}
	l := s.of(n, t.owners != nil)
	if l.on == nil {
		return false
	}
	if l.call == nil {
		k := s.m.c.newCall(1, time.Now(), s.limit)
		s.req.NoForward = l.route.direct
		if s.m.c.compose(k, s.req, []byte(key)) != nil {
			k.release()
			return false
		}
		l.call, k.prefix = k, len(t.namespace)
	} else {
		l.call.addKey(t.namespace, key)
	}
	l.call.names = append(l.call.names, key)
	if len(l.call.names) == maxList || len(l.call.req) >= writeBuffer/2 {
		s.send(l, false)
	}
	return true
}

// of returns the open list for a node. It uses only nodes that reply.
func (s *lists) of(n *node, direct bool) *list {
	for _, l := range s.open {
		if l.route.node == n {
			return l
		}
	}
	l := &list{route: route{node: n, direct: direct, batched: direct, until: s.until}}
	s.open = append(s.open, l)
	if c := s.m.c; n.health.is(stateReplying) {
		on, err := c.connectTo(s.ctx, readLane, &l.route, false)
		if err == nil && c.admitRead(s.ctx, on, s.req) == nil && !s.req.Peek {
			l.on = on
		}
	}
	return l
}

// send sends an open list, which is then empty.
func (s *lists) send(l *list, alone bool) {
	if l.call == nil {
		return
	}
	full := *l
	l.call = nil
	full.call.endKeys()
	submit := full.on.submit
	if alone {
		submit = full.on.exchange
	}
	if submit(s.ctx, full.call) != nil {
		s.rest = append(s.rest, full.call.names...)
		full.call.release()
		return
	}
	s.sent = append(s.sent, &full)
}

// receive waits for the replies to a list.
func (s *lists) receive(l *list) {
	c, k := s.m.c, l.call
	began := k.began
	arrived, err := l.on.await(s.ctx, k, func(i int, rep reply) {
		if i < len(k.names) {
			orphanedLease(c, []byte(k.names[i]), rep)
		}
	})
	c.listed(s.ctx, l, began, err)
	again := false
	if arrived == k.want {
		c.heard(l.route.node)
	} else {
		again = c.shouldRetry(s.ctx, &l.route, true, l.on, err)
	}
	for i, key := range k.names {
		switch {
		case i < arrived && k.replies[i].plainHit():
			s.hits++
			s.m.hit(key, &k.replies[i])
		case i < arrived:
			s.take(l, key, &k.replies[i], began)
		case again:
			s.rest = append(s.rest, key)
		default:
			s.m.answered(s.ctx, key, began, &LeaseResult{}, err)
		}
	}
	if arrived == k.want {
		k.release()
	}
}

// take handles the reply for a key.
func (s *lists) take(l *list, key string, rep *reply, sent time.Time) {
	switch {
	case rep.code == protocol.CodeVA:
		s.hits++
		v, err := s.m.c.found(rep.value, rep.flags, rep.x)
		s.m.done(key, v, err, cached(v.Stale))
	case rep.code == protocol.CodeMV:
		s.m.c.followMove(&l.route, rep)
		s.rest = append(s.rest, key)
	case rep.code == protocol.CodeLValue, rep.code.Failed():
		s.rest = append(s.rest, key)
	default:
		res, err := leaseResult(l.on, key, rep, sent)
		s.m.answered(s.ctx, key, sent, &res, err)
	}
}

// addKey adds a key to the lease-get at the end of a call. The first request of the call is another one.
func (k *call) addKey(ns namespace, key string) {
	if k.want == 1 {
		k.list = len(k.req)
		k.req = append(k.req, protocol.VerbLeaseGet.String()...)
	}
	req := append(k.req, ' ')
	if ns != "" {
		req = append(req, ns...)
	}
	k.req = append(req, key...)
	k.want++
}

// endKeys completes the lease-get, if there is one. Its last reply is END.
func (k *call) endKeys() {
	if k.want > 1 {
		k.req = append(k.req, '\r', '\n')
		k.keys = k.req[k.list+len(protocol.VerbLeaseGet.String()):]
		k.want++
		k.replies = slices.Grow(k.replies, k.want-1)[:k.want] // release has cleared them
	}
}

// accept reports whether a reply belongs to the next request or key of the call: it repeats the opaque of the
// request, or the key.
func (k *call) accept(a *arrival) bool {
	if k.keys == nil || k.matched == 0 {
		return (k.first + opaque(k.matched)).is(a.opaque)
	}
	if a.code == protocol.CodeEnd {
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
func (k *call) endedBy(a *arrival) int {
	if k.keys != nil && k.matched > 0 && a.code.Failed() {
		return k.want - k.matched
	}
	return 1
}
