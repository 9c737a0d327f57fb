package client

import (
	"context"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
)

// The parts of values, among them the markers of cached queries. The program has not asked for them, so they bypass Get, its counts and its
// observers.

const (
	// markerLease is short, because a marker is filled at once.
	markerLease = time.Second
	// markerPatience is how long to wait for another reader that fills a marker.
	markerPatience = 50 * time.Millisecond
)

var (
	flagsIdentity = []byte("iO")
	flagsPart     = []byte("vfiO")
)

func (h hooks) ReadParts(ctx context.Context, list []hook.Part) {
	began := time.Now()
	h.c.readParts(ctx, nil, list)
	for {
		var busy []hook.Part
		var places []int
		for i, p := range list {
			isMarker := p.Want == hook.WantMarker || p.Key == reserved.AnnouncementKey
			if p.Err == hook.ErrBusy || p.Err == hook.ErrInDoubt && isMarker && h.c.endDoubt(ctx, p.Key) {
				busy, places = append(busy, p), append(places, i)
			}
		}
		waited := time.Since(began)
		if len(busy) == 0 || waited > markerPatience || !routing.Sleep(ctx, waited/2) {
			return
		}
		h.c.readParts(ctx, nil, busy)
		for n, i := range places {
			list[i] = busy[n]
		}
	}
}

// partBatch is the memory of one call of readParts.
type partBatch struct {
	requests [hook.WantMarker + 1]protocol.Request
	items    []routing.Item
	keys     []byte
}

var partBatches = sync.Pool{New: func() any { return new(partBatch) }}

func (b *partBatch) release() {
	clear(b.items)
	b.items, b.keys = b.items[:0], b.keys[:0]
	partBatches.Put(b)
}

// readParts makes one attempt. others are further requests for the same round trip.
func (c *Client) readParts(ctx context.Context, others []routing.Item, list []hook.Part) {
	b := partBatches.Get().(*partBatch)
	defer b.release()
	for want := range b.requests {
		b.requests[want] = protocol.Request{Verb: protocol.VerbLG, Peek: true, Echo: protocol.Echo{Flags: flagsPart}}
	}
	b.requests[hook.WantIdentity].Echo.Flags = flagsIdentity
	b.requests[hook.WantCopy].Near = true
	b.requests[hook.WantMarker].Peek, b.requests[hook.WantMarker].LeaseFor = false, markerLease
	b.items = append(b.items, others...)
	for i := range list {
		start := len(b.keys)
		b.keys = append(b.keys, list[i].Key...)
		b.items = append(b.items, routing.Item{Request: &b.requests[list[i].Want], Key: b.keys[start:], Late: c.lateLease})
	}
	c.router.DoAll(ctx, routing.ReadLane, b.items, c.o.RequestTimeout, func(on *conn.Conn) error {
		_, err := c.clusterOf(ctx, on)
		return err
	})
	reads := b.items[copy(others, b.items):]
	var fills []routing.Item
	var made []*hook.Part
	for i := range reads {
		p := &list[i]
		setResult(p, &reads[i])
		if p.Err == nil && reads[i].Reply.Code == protocol.CodeLE {
			p.Data = []byte(newNonce())
			fill := c.fillRequest(p.Key, p.Data, &Lease{Token: reads[i].Reply.Token}, &FillOptions{TTL: maxTTL})
			fills, made = append(fills, routing.Item{Request: fill}), append(made, p)
		}
	}
	if len(made) > 0 {
		c.fillMarkers(ctx, fills, made)
	}
}

func setResult(p *hook.Part, it *routing.Item) {
	*p = hook.Part{Key: p.Key, Want: p.Want, Err: it.Err}
	switch rep := &it.Reply; {
	case it.Err != nil, rep.Code == protocol.CodeLE && p.Want == hook.WantMarker:
	case rep.Code == protocol.CodeVA, rep.Code == protocol.CodeHD && p.Want == hook.WantIdentity:
		p.Flags, p.Data = rep.Flags, rep.Value
		if rep.Identity != 0 {
			p.Identity = hook.Identity{Cluster: it.On.Cluster.Load().ID, Token: rep.Identity}
		}
		if rep.NearMillis > 0 {
			p.CopyEnd = it.Sent.Add(time.Duration(rep.NearMillis) * time.Millisecond)
		}
	case rep.Code == protocol.CodeEN:
		p.Err = hook.ErrAbsent
	case rep.Code == protocol.CodeWT:
		p.Err = hook.ErrBusy
	case rep.Code == protocol.CodeQU && rep.X:
		p.Err = hook.ErrInDoubt
	case rep.Code == protocol.CodeQU:
		p.Err = hook.ErrUnproven
	default:
		p.Err = unexpected(it.On, rep)
	}
}

func (c *Client) fillMarkers(ctx context.Context, fills []routing.Item, made []*hook.Part) {
	c.router.DoAll(ctx, routing.ReadLane, fills, c.o.RequestTimeout, nil)
	for i, p := range made {
		it := &fills[i]
		if p.Err = it.Err; p.Err == nil {
			p.Err = c.fillError(it.On, it.Request, &it.Reply)
		}
		switch {
		case it.Err == nil && it.Reply.Code == protocol.CodeNS: // its table has just changed
			p.Err = hook.ErrBusy
		case unsent(it.Err) || isRejected(p.Err):
			c.router.Post(releaseRequest(p.Key, it.Request.Token))
		}
	}
}

// endDoubt raises the fence of a key's shard, if this client can. A follower cannot, so it could never fill its announcement there.
func (c *Client) endDoubt(ctx context.Context, key string) bool {
	if c.o.Fencer == nil {
		return false
	}
	res, err := c.leaseRead(ctx, key, LeaseOptions{CanFence: true}, flagsValue, c.o.RequestTimeout)
	if err != nil || res.Status != Leased {
		return false
	}
	defer c.releaseLease(ctx, res.Lease)
	return !res.Lease.Doubt || c.fenceForRead(ctx, &res.Lease) && c.ReportFence(ctx, key, res.Lease.Token) == nil
}
