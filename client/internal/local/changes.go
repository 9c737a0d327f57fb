package local

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// changeLists follows the nodes' lists of changed keys. It numbers the replies in their order, and remembers which reply has named a key last.
//
// A reader takes a Mark before its first request. Each change in an earlier reply has preceded its reads. So what it has read is current if no
// later reply names its keys, and each key's node has covered it without a gap. A Mark from after the reads would not do:
//
//	1: R checks a marker. 2: W invalidates it. 3: another reader applies the list. 4: R keeps its result with the newer Mark.
type changeLists struct {
	config  Config
	replies atomic.Uint64
	changed func() *changeTable

	mu     sync.Mutex
	byAddr map[string]*nodeList
}

// Mark is the number of replies that were applied at some time.
type Mark uint64

// changeTable has the last reply for the keys of each slot. A shared slot only costs a read from the node.
type changeTable [1 << 16]atomic.Uint64

func slotOf(hash uint64) uint16 { return uint16(hash >> 48) }

// nodeList is the list of one node. It has one request under way at a time.
type nodeList struct {
	addr string
	view atomic.Pointer[listView]

	// Guarded by changeLists.mu.
	flight chan struct{} // closed when the request has ended; nil if there is none
	retry  time.Time     // after a failure
}

// listView is the last reply, which is published only after its changes were applied.
type listView struct {
	position       uint64
	restarted      Mark // the reply since which there was no gap
	served         protocol.ServedShards
	sent, leaseEnd time.Time
}

const (
	// A request for a list takes at most this share of the time of a read, which may still follow.
	listShare = 20
	// These pauses follow a failure, and a rejection as by an older node.
	failurePause, rejectionPause = 100 * time.Millisecond, time.Minute
	maxNodeLists                 = 1024
)

// confirms reports whether the view has every change that was acknowledged before a call began. A lease must last by both clocks.
func (v *listView) confirms(began time.Time) bool {
	return v.sent.After(began) || began.Before(v.leaseEnd) && began.UnixNano() < v.leaseEnd.UnixNano()
}

// listOf returns the list that has covered a key since a mark. If there is none, it asks for one in the background, and returns nil.
func (c *changeLists) listOf(key string, hash uint64, since Mark) *nodeList {
	owner := c.config.Router.Owner([]byte(key))
	if owner.InTrouble {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.byAddr[owner.Reads.Addr]
	if l == nil {
		if len(c.byAddr) == maxNodeLists {
			clear(c.byAddr)
		}
		l = &nodeList{addr: owner.Reads.Addr}
		l.view.Store(new(listView))
		c.byAddr[l.addr] = l
	}
	switch v := l.view.Load(); {
	case v.restarted > since:
	case v.served != nil && v.served.Has(uint32(shard.OfHash(hash, v.served.Count()))):
		return l
	case l.flight == nil && time.Since(v.sent) > failurePause && time.Now().After(l.retry):
		if c.config.Router.Go(func() { c.ask(c.config.Router.Context(), []*nodeList{l}, c.config.RequestTimeout/listShare) }) {
			l.flight = make(chan struct{})
		}
	}
	return nil
}

// confirm brings lists up to the time when a call began, or returns false. Calls share their requests.
func (c *changeLists) confirm(ctx context.Context, lists []*nodeList, began time.Time) bool {
	for slices.ContainsFunc(lists, func(l *nodeList) bool { return !l.view.Load().confirms(began) }) {
		limit := c.config.RequestTimeout
		if end, ok := ctx.Deadline(); ok {
			limit = min(limit, end.Sub(began))
		}
		limit = limit/listShare - time.Since(began)
		if limit <= 0 {
			return false
		}
		own, other, ok := c.claim(lists, began)
		switch {
		case !ok:
			return false
		case len(own) > 0:
			if !c.ask(ctx, own, limit) {
				return false
			}
			lists = slices.DeleteFunc(slices.Clone(lists), func(l *nodeList) bool { return slices.Contains(own, l) }) // a coarse clock may not show that
		case other != nil:
			select {
			case <-other:
			case <-time.After(limit):
			case <-ctx.Done():
				return false
			}
		}
	}
	return true
}

// claim returns the lists that the caller must ask for, and a request of another call. It returns false if a node has just failed.
func (c *changeLists) claim(lists []*nodeList, began time.Time) (own []*nodeList, other chan struct{}, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(lists, func(l *nodeList) bool { return began.Before(l.retry) }) {
		return nil, nil, false
	}
	for _, l := range lists {
		switch {
		case l.view.Load().confirms(began):
		case l.flight != nil:
			other = l.flight
		default:
			l.flight, own = make(chan struct{}), append(own, l)
		}
	}
	return own, other, true
}

// ask takes claimed lists, and reports whether all nodes have replied.
func (c *changeLists) ask(ctx context.Context, lists []*nodeList, limit time.Duration) (all bool) {
	defer c.release(lists) // an observer may panic
	addrs, items := make([]string, len(lists)), make([]routing.Item, len(lists))
	for i, l := range lists {
		addrs[i] = l.addr
		items[i].Request = &protocol.Request{Verb: protocol.VerbLU, Key: []byte(reserved.MarkerPrefix), Ack: l.view.Load().position, HasAck: true, Near: true}
	}
	sent := time.Now()
	c.config.Router.AskNodes(ctx, addrs, items, limit)
	c.mu.Lock()
	defer c.mu.Unlock()
	all = true
	for i, l := range lists {
		switch it := &items[i]; {
		case it.Err == nil && c.apply(l, &it.Reply, sent):
		case it.Reply.Code == protocol.CodeError, it.Reply.Code == protocol.CodeClientError:
			all, l.retry = false, time.Now().Add(rejectionPause)
		case it.Err == nil, time.Since(sent) > c.config.RequestTimeout/listShare/2: // an impatient caller says nothing about the node
			all, l.retry = false, time.Now().Add(failurePause)
		default:
			all = false
		}
	}
	return all
}

func (c *changeLists) release(lists []*nodeList) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range lists {
		close(l.flight)
		l.flight = nil
	}
}

// apply returns false unless the reply is a list. The lock is held.
func (c *changeLists) apply(l *nodeList, rep *conn.Reply, sent time.Time) bool {
	next, number := *l.view.Load(), c.replies.Add(1)
	switch {
	case rep.Code != protocol.CodeVA:
		return false
	case rep.X && protocol.ServedShards(rep.Value).Count() > 0:
		next.restarted, next.served = Mark(number), rep.Value
	case rep.X, uint64(len(rep.Value)) != 8*(rep.Version-next.position):
		return false
	default:
		for hash := range slices.Chunk(rep.Value, 8) {
			c.changed()[slotOf(binary.BigEndian.Uint64(hash))].Store(number)
		}
	}
	next.position, next.sent, next.leaseEnd = rep.Version, sent, sent.Add(time.Duration(rep.NearMillis)*time.Millisecond)
	l.view.Store(&next)
	return true
}
