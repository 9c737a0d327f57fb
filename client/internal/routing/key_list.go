package routing

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/retain"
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
	route  route
	on     *conn.Conn // nil if lg must read the keys
	call   *conn.Call
	places []int // of its keys, among those of ReadLists
}

// lists are the lists of one call of ReadLists.
type lists struct {
	router *Router
	late   LateReply
	ctx    context.Context
	req    *protocol.Request // the lg
	limit  time.Duration
	due    time.Time // the end of limit
	until  time.Time // see route

	keys []string
	open []*list // not sent yet, one for each node
	sent []*list
	rest []int // the places of the keys that lg must read

	name [protocol.MaxKey]byte // memory for a key with its namespace
}

// Listed takes the reply for the key at a place, or the reason why there is none. The reply is valid only during the call.
type Listed func(place int, on *conn.Conn, sent time.Time, rep *conn.Reply, err error)

// ReadLists reads keys as the request lg would. It returns the places of those that the caller must still read with lg, and the
// time that is left for that.
func (rt *Router) ReadLists(
	ctx context.Context, lg *protocol.Request, keys []string, late LateReply, each Listed,
) (rest []int, left time.Duration) {
	var w route
	began, limit := time.Now(), rt.leaveTime(ctx, lg, rt.config.RequestTimeout, &w)
	s := lists{router: rt, ctx: ctx, req: lg, late: late, limit: limit, due: began.Add(limit), until: w.until, keys: keys}
	s.read(each)
	return s.rest, max(time.Until(s.due), 0)
}

func (s *lists) read(each Listed) {
	t := s.router.table.Load()
	first := rand.IntN(len(s.keys))
	longest := protocol.MaxKey - len(t.namespace) // Options.Namespace is plain
	for i := range s.keys {
		place := first + i
		if place >= len(s.keys) {
			place -= len(s.keys)
		}
		if key := s.keys[place]; len(key) > longest || !protocol.PlainKey([]byte(key)) || !s.add(t, place) {
			s.rest = append(s.rest, place)
		}
	}
	alone := len(s.open) == 1 && len(s.sent) == 0
	for _, l := range s.open {
		s.send(l, alone)
	}
	for _, l := range s.sent {
		s.receive(l, each)
	}
}

// add adds a key to the list of its owner.
func (s *lists) add(t *table, place int) bool {
	key, n := s.keys[place], t.nodes[0]
	if t.owners != nil {
		n = t.owners[shard.Of(append(append(s.name[:0], t.namespace...), key...), t.shards)]
	}
	if n == nil {
		return false
	}
	l := s.of(n, t.owners != nil, key)
	if l.on == nil {
		return false
	}
	if l.call == nil {
		k := s.router.wire.NewCall(1, time.Now(), l.route.leftInBatch(s.limit))
		s.req.NoForward = l.route.direct
		if k.BeginList(s.req, key) != nil {
			k.Release()
			return false
		}
		l.call, l.places = k, make([]int, 0, min(len(s.keys), conn.MaxBatch))
	} else {
		l.call.AddKey(key)
	}
	l.places = append(l.places, place)
	if l.call.Full() {
		s.send(l, false)
	}
	return true
}

// of returns the open list for a node. It uses only nodes that reply.
func (s *lists) of(n *node, direct bool, key string) *list {
	for _, l := range s.open {
		if l.route.node == n {
			return l
		}
	}
	l := &list{route: route{node: n, direct: direct, batched: direct, until: s.until}}
	s.open = append(s.open, l)
	rt := s.router
	skips := direct && !rt.config.RequireCache && rt.skipsMuteOwner(n, []byte(key))
	if n.health.is(stateReplying) && !skips {
		on, err := rt.connectTo(s.ctx, ReadLane, &l.route, false)
		if err == nil && rt.config.Admit(s.ctx, on, s.req, s.due) == nil && !s.req.Peek {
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
		s.rest = append(s.rest, full.places...)
		full.call.Release()
		return
	}
	s.sent = append(s.sent, &full)
}

// receive waits for the replies to a list.
func (s *lists) receive(l *list, each Listed) {
	rt, k := s.router, l.call
	began := k.Began
	arrived, err := l.on.Await(s.ctx, k, func() conn.Orphan { return orphanOfList(k.Names, s.late) })
	rt.listed(s.ctx, l, began, err)
	again := false
	if err == nil {
		rt.heard(l.route.node)
	} else {
		again = rt.shouldRetry(s.ctx, &l.route, true, l.on, err)
	}
	for i, place := range l.places {
		switch {
		case i >= arrived && !again:
			each(place, l.on, began, nil, err)
		case i >= arrived, k.Replies[i].Code == protocol.CodeLValue, k.Replies[i].Code.Failed():
			s.rest = append(s.rest, place)
		case k.Replies[i].Code == protocol.CodeMV:
			rt.followMove(&l.route, &k.Replies[i])
			s.rest = append(s.rest, place)
		default:
			each(place, l.on, began, &k.Replies[i], nil)
		}
	}
	if err == nil {
		k.Release()
	}
}

// orphanOfList makes late the receiver of the replies to a list whose caller has left.
func orphanOfList(keys []string, late LateReply) conn.Orphan {
	keys = retain.Strings(keys)
	return func(i int, rep conn.Reply) {
		if i < len(keys) {
			late([]byte(keys[i]), rep)
		}
	}
}
