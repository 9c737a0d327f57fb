package client

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/protocol"
)

// The markers of cached queries; see package internal/sqldeps. They are no values of the program, so they bypass Get, its counts and its observers.

const (
	// markerLease is short, because a marker is filled at once.
	markerLease = time.Second
	// markerPatience is how long to wait for another reader that fills a marker.
	markerPatience = 50 * time.Millisecond
)

// ReadMarkers takes one round trip, and another if it has to make some.
func (h hooks) ReadMarkers(ctx context.Context, list []hook.Marker) {
	open := make([]*hook.Marker, len(list))
	for i := range list {
		open[i] = &list[i]
	}
	for began := time.Now(); ; {
		open = h.c.tryMarkers(ctx, open)
		if waited := time.Since(began); len(open) == 0 || waited > markerPatience || !sleep(ctx, waited/2) {
			return
		}
	}
}

// tryMarkers returns the markers for which another attempt may succeed.
func (c *Client) tryMarkers(ctx context.Context, list []*hook.Marker) (again []*hook.Marker) {
	reads := make([]item, len(list))
	for i, m := range list {
		r := c.readRequest(m.Key, &LeaseOptions{Length: markerLease}, flagsValue)
		r.Peek = !m.Make
		reads[i] = item{req: r, late: orphanedLease}
	}
	c.doAll(ctx, readLane, reads, c.o.RequestTimeout, nil)
	var fills []item
	var made, doubted []*hook.Marker
	for i, m := range list {
		var res LeaseResult
		if *m = (hook.Marker{Key: m.Key, Make: m.Make, Err: reads[i].err}); m.Err == nil {
			res, m.Err = leaseResult(reads[i].on, m.Key, &reads[i].rep, time.Now())
		}
		switch {
		case m.Err != nil:
		case res.Status == Hit:
			m.Flags, m.Data = res.Flags, res.Value
		case res.Status == Leased:
			m.Data = []byte(newNonce())
			r := c.fillRequest(m.Key, m.Data, &res.Lease, &FillOptions{TTL: maxTTL})
			fills, made = append(fills, item{req: r}), append(made, m)
		case res.Status == Empty:
			m.Err = hook.ErrAbsent
		case res.Status == Wait:
			m.Err, again = hook.ErrBusy, append(again, m)
		case res.InDoubt:
			m.Err, doubted = hook.ErrInDoubt, append(doubted, m)
		default:
			m.Err = hook.ErrUnproven
		}
	}
	c.doAll(ctx, readLane, fills, c.o.RequestTimeout, nil)
	for i, m := range made {
		it := &fills[i]
		if m.Err = it.err; m.Err == nil {
			m.Err = c.fillError(it.on, it.req, &it.rep)
		}
		switch {
		case it.err == nil && it.rep.Code == protocol.CodeNS: // its table has just changed
			m.Err, again = hook.ErrBusy, append(again, m)
		case unsent(it.err) || isRejected(m.Err):
			c.post(releaseRequest(m.Key, it.req.Token))
		}
	}
	for _, m := range doubted {
		if c.endDoubt(ctx, m.Key) {
			again = append(again, m)
		}
	}
	return again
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
