package client

import (
	"cmp"
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/internal/copywait"
	"github.com/leasecache/leasecache/protocol"
)

// item is one of several requests that are sent together.
type item struct {
	req  *protocol.Request
	key  []byte // instead of req.Key, for items with the same req
	late lateReply
	sent time.Time // a time before the first send that may have arrived; zero if there was none

	on    *conn.Conn // the connection that replied
	rep   conn.Reply
	err   error
	route route
	open  bool

	copiesEnd time.Time // by the flag H of a reply
}

// doAll sends requests to the owners of their keys all at once, over one connection to
// each owner, and waits for the replies. Requests that must go elsewhere, or may be
// retried, are sent again in the next round, until limit has passed. ready, which may be
// nil, checks each connection before the requests are sent.
func (c *Client) doAll(ctx context.Context, via lane, items []item, limit time.Duration, ready func(*conn.Conn) error) {
	first := route{persistent: via == allShardsLane, batched: via != parkedLane && len(items) > 1 && c.table.Load().owners != nil}
	if len(items) > 0 {
		limit = c.leaveTime(ctx, items[0].req, limit, &first)
	}
	due := time.Now().Add(limit)
	for i := range items {
		items[i].open, items[i].route = true, first
		items[i].route.removes = items[i].req.Verb == protocol.VerbLD || items[i].req.Verb == protocol.VerbLC
	}
	for more := true; more; {
		c.sendAll(ctx, via, items, max(time.Until(due), 0), ready)
		more = false
		for i := range items {
			it := &items[i]
			if !it.open {
				continue
			}
			it.open = it.on != nil && c.shouldResend(ctx, &it.route, it.req, it.on, &it.rep, it.err)
			if it.open && !time.Now().Before(due) {
				it.open, it.err = false, timeoutError(it.on, it.err)
			}
			if !it.open {
				c.postUnrepeated(&it.route, it.req, it.err)
			}
			more = more || it.open
		}
	}
}

// doWrites is doAll for requests that may change keys. A node replies at once if a key has near copies, and says how long they last. Only this
// call waits then, and not the others on its connections. A request whose wait is cut short has failed, like one without a reply:
//
//	1: C has a copy. 2: lw is answered early. 3: W commits. 4: C reads the old copy.
func (c *Client) doWrites(ctx context.Context, items []item, limit time.Duration, ready func(*conn.Conn) error) {
	via := writeLane
	for i := range items {
		r := items[i].req
		r.Echo.Early = r.Verb.MayReplyEarly() && !r.OnTag
		if r.OnTag || routingKey(r) == nil {
			via = allShardsLane
		}
	}
	c.doAll(ctx, via, items, limit, ready)
	var end time.Time
	for i := range items {
		it := &items[i]
		if it.req.Echo.Early = false; it.err == nil && it.copiesEnd.After(end) {
			end = it.copiesEnd
		}
	}
	if err := copywait.Until(ctx, end); err != nil {
		for i := range items {
			if it := &items[i]; it.err == nil && time.Now().Before(it.copiesEnd) {
				it.err = &TransportError{Addr: it.on.Addr, Sent: true, Err: err}
			}
		}
	}
}

// sendAll sends the open requests and waits for the replies. An item without a connection has an error,
// and is not retried.
func (c *Client) sendAll(ctx context.Context, via lane, items []item, limit time.Duration, ready func(*conn.Conn) error) {
	round := round{c: c, ctx: ctx, limit: limit, to: make([]destination, 0, min(len(items), 8))} // one for each node
	t := c.table.Load()
	var refused error // so that a batch waits for the database only once
	for i := range items {
		it := &items[i]
		if !it.open {
			continue
		}
		it.on, it.err = nil, nil
		if it.key == nil {
			it.key = it.req.Key
		}
		key := it.key
		if routingKey(it.req) == nil {
			key = nil
		}
		to := it.route
		c.choose(t, key, &to)
		s := round.find(&to)
		if s == nil {
			on, err := c.connect(ctx, via, key, &it.route)
			if err == nil && ready != nil {
				err = ready(on)
			}
			round.to = append(round.to, destination{node: to.node, owner: to.owner, direct: to.direct, route: it.route, on: on, err: err})
			s = &round.to[len(round.to)-1]
		} else if s.route.node == to.node {
			it.route = to
		} else { // the node could not be reached: follow the first request
			to.node, to.direct, to.next, to.forward = s.route.node, s.route.direct, nil, s.route.forward
			to.key = s.route.key
			it.route = to
		}
		if it.on, it.err = s.on, cmp.Or(s.err, refused); it.err == nil {
			if it.err = c.admitRead(ctx, it.on, it.req); it.err == errFenceSlow {
				refused = it.err
			}
		}
		if it.err == nil {
			round.add(s, it, len(items)-i)
		}
	}
	round.finish()
}

// round is one round of sendAll.
type round struct {
	c     *Client
	ctx   context.Context
	limit time.Duration
	to    []destination
	sent  []part
}

// destination is a node to which some requests of a round go.
type destination struct {
	node   *node // the intended node
	owner  *node
	direct bool
	route  route // the route that the first request took
	on     *conn.Conn
	err    error
	next   part // not yet sent
}

// part is a call with the items whose requests it carries.
type part struct {
	on    *conn.Conn
	call  *conn.Call
	items []*item
}

func (r *round) find(w *route) *destination {
	for i := range r.to {
		if to := &r.to[i]; to.node == w.node && to.owner == w.owner && to.direct == w.direct {
			return to
		}
	}
	return nil
}

// add adds a request to the next call to its destination. left is the number of requests that may follow,
// with this one.
func (r *round) add(to *destination, it *item, left int) {
	p := &to.next
	if p.call == nil {
		left = min(left, conn.MaxBatch)
		*p = part{on: to.on, call: r.c.wire.NewCall(left, time.Now(), r.limit), items: make([]*item, 0, left)}
	}
	it.req.NoForward = it.route.direct
	if it.err = p.call.Add(it.route.spell(it.req, to.on), it.key); it.err != nil {
		return
	}
	p.items = append(p.items, it)
	if p.call.Full() {
		r.send(p, p.on.Submit)
	}
}

// send sends a call. submit queues it, or does more.
func (r *round) send(p *part, submit func(context.Context, *conn.Call) error) {
	if len(p.items) > 0 {
		began := p.call.Began
		if err := submit(r.ctx, p.call); err != nil {
			for _, it := range p.items {
				it.err = err
			}
			r.c.requestedAll(r.ctx, p)
			p.call.Release()
		} else {
			for _, it := range p.items {
				if it.sent.IsZero() {
					it.sent = began
				}
			}
			r.sent = append(r.sent, *p)
		}
	}
	*p = part{}
}

// finish sends what is left, and waits for all replies.
func (r *round) finish() {
	alone := len(r.to) == 1 && len(r.sent) == 0
	for i := range r.to {
		p := &r.to[i].next
		switch {
		case p.call == nil:
		case alone:
			r.send(p, p.on.Exchange)
		default:
			r.send(p, p.on.Submit)
		}
	}
	for i := range r.sent {
		r.sent[i].await(r.c, r.ctx)
	}
}

// await waits until all replies have arrived or the rest is not worth waiting for.
func (p *part) await(c *Client, ctx context.Context) {
	k := p.call
	arrived, err := p.on.Await(ctx, k, func() conn.Orphan { return p.orphan(c) })
	for i, it := range p.items[:arrived] {
		if it.rep = k.Replies[i]; it.rep.HoldMillis > 0 {
			it.copiesEnd = time.Now().Add(time.Duration(it.rep.HoldMillis) * time.Millisecond)
		}
	}
	for _, it := range p.items[arrived:] {
		it.err = err
	}
	c.requestedAll(ctx, p)
	if err == nil {
		k.Release()
	}
}

// orphan returns the receiver of the replies for which the caller does not wait.
func (p *part) orphan(c *Client) conn.Orphan {
	each := make([]conn.Orphan, len(p.items))
	for i, it := range p.items {
		each[i] = c.orphanOf(p.on, it.req, it.key, it.late)
	}
	return func(i int, rep conn.Reply) {
		if each[i] != nil {
			each[i](i, rep)
		}
	}
}
