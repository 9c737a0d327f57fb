package client

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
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
	on    *conn.Conn // nil if lg must read the keys
	call  *conn.Call
}

// minList is the number of keys from which a GetMulti uses lists; two or three cost the same by lg.
const minList = 4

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
		k := s.m.c.wire.NewCall(1, time.Now(), s.limit)
		s.req.NoForward = l.route.direct
		if k.BeginList(s.req, key) != nil {
			k.Release()
			return false
		}
		l.call = k
	} else {
		l.call.AddKey(key)
	}
	if l.call.Full() {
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
	full.call.EndList()
	submit := full.on.Submit
	if alone {
		submit = full.on.Exchange
	}
	if submit(s.ctx, full.call) != nil {
		s.rest = append(s.rest, full.call.Names...)
		full.call.Release()
		return
	}
	s.sent = append(s.sent, &full)
}

// receive waits for the replies to a list.
func (s *lists) receive(l *list) {
	c, k := s.m.c, l.call
	began := k.Began
	late := func(i int, rep conn.Reply) {
		if i < len(k.Names) {
			orphanedLease(c, []byte(k.Names[i]), rep)
		}
	}
	arrived, err := l.on.Await(s.ctx, k, func() conn.Orphan { return late })
	c.listed(s.ctx, l, began, err)
	again := false
	if err == nil {
		c.heard(l.route.node)
	} else {
		again = c.shouldRetry(s.ctx, &l.route, true, l.on, err)
	}
	for i, key := range k.Names {
		switch {
		case i < arrived && plainHit(&k.Replies[i]) && s.m.o.typed() == nil:
			s.m.hit(key, &k.Replies[i])
		case i < arrived:
			s.take(l, key, &k.Replies[i], began)
		case again:
			s.rest = append(s.rest, key)
		default:
			s.m.add(key).err = err
		}
	}
	if err == nil {
		k.Release()
	}
}

// take handles the reply for a key.
func (s *lists) take(l *list, key string, rep *conn.Reply, sent time.Time) {
	switch {
	case rep.Code == protocol.CodeMV:
		s.m.c.followMove(&l.route, rep)
		s.rest = append(s.rest, key)
	case rep.Code == protocol.CodeLValue, rep.Code.Failed():
		s.rest = append(s.rest, key)
	default:
		r := s.m.add(key)
		r.reply, r.err = leaseResult(l.on, key, rep, sent)
	}
}
