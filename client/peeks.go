package client

import (
	"context"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/protocol"
)

// The peeks by which a typed cache checks the parts of a value.

var (
	flagsIdentity = []byte("iO")
	flagsPeek     = []byte("vfciO")
)

// peekBatch is the memory of one call of peekAll.
type peekBatch struct {
	whole, brief protocol.Request
	items        []item
	keys         []byte
}

var peekBatches = sync.Pool{New: func() any { return new(peekBatch) }}

func (b *peekBatch) release() {
	clear(b.items)
	b.items, b.keys = b.items[:0], b.keys[:0]
	peekBatches.Put(b)
}

// peekAll sets the outcomes of peeks. first, which may be nil, is another request for the same round trip.
func (c *Client) peekAll(ctx context.Context, first *item, list []hook.Peek) {
	b := peekBatches.Get().(*peekBatch)
	defer b.release()
	b.whole = protocol.Request{Verb: protocol.VerbLG, Peek: true, StaleOK: true} // only with S does the server tell of a refresh
	b.brief = b.whole
	b.whole.Echo.Flags, b.brief.Echo.Flags = flagsPeek, flagsIdentity
	if first != nil {
		b.items = append(b.items, *first)
	}
	for i := range list {
		start := len(b.keys)
		b.keys = append(b.keys, list[i].Key...)
		it := item{req: &b.whole, key: b.keys[start:]}
		if list[i].OnlyIdentity {
			it.req = &b.brief
		}
		b.items = append(b.items, it)
	}
	c.doAll(ctx, readLane, b.items, c.o.RequestTimeout, func(on *conn.Conn) error {
		_, err := c.clusterOf(ctx, on)
		return err
	})
	peeks := b.items
	if first != nil {
		*first, peeks = peeks[0], peeks[1:]
	}
	for i := range peeks {
		setOutcome(&list[i], &peeks[i])
	}
}

func setOutcome(p *hook.Peek, it *item) {
	*p = hook.Peek{Key: p.Key, OnlyIdentity: p.OnlyIdentity}
	rep := &it.rep
	found := rep.Code == protocol.CodeVA || p.OnlyIdentity && rep.Code == protocol.CodeHD
	if it.err != nil || !found && rep.Code != protocol.CodeEN {
		return
	}
	p.Known, p.Hit, p.Refreshing = true, found && !rep.X, rep.Leased
	p.Version, p.Flags, p.Data = rep.Version, rep.Flags, rep.Value
	if p.Hit && rep.Identity != 0 {
		p.Identity = hook.Identity{Cluster: it.on.Cluster.Load().ID, Token: rep.Identity}
	}
}

// readAlong is the first request of Get, with peeks at other keys. Their outcomes count only beside a hit. After a miss they would be
// older than the value that the reader has waited for.
func (c *Client) readAlong(ctx context.Context, key string, o *getOptions, along *hook.Along, sent time.Time) (LeaseResult, error) {
	options := o.read(c.o.Fencer != nil)
	read := item{req: c.readRequest(key, &options, flagsValue), late: orphanedLease}
	if c.peekAll(ctx, &read, along.Peeks); read.err != nil {
		return LeaseResult{}, read.err
	}
	res, err := leaseResult(read.on, key, &read.rep, sent)
	along.Done = err == nil && res.Status == Hit && !res.Won
	return res, err
}
