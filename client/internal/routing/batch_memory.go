package routing

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// maxPooledItems keeps the memory of large batches out of the pools.
const maxPooledItems = 1024

// Batch is reusable memory for the items of one DoAll, and for their requests. The router keeps no pointer to either: it encodes a
// request before it queues it, and copies what a late reply needs.
type Batch struct {
	Items    []Item
	Requests []protocol.Request
}

var batches = sync.Pool{New: func() any { return new(Batch) }}

// NewBatch returns so many empty items and requests.
func NewBatch(items, requests int) *Batch {
	b := batches.Get().(*Batch)
	b.Items = slices.Grow(b.Items[:0], items)[:items]
	b.Requests = slices.Grow(b.Requests[:0], requests)[:requests]
	return b
}

// Release gives the memory back. Keys and values stay valid, because they are no part of it.
func (b *Batch) Release() {
	if max(len(b.Items), len(b.Requests)) > maxPooledItems {
		return
	}
	clear(b.Items)
	clear(b.Requests)
	batches.Put(b)
}

var rounds = sync.Pool{New: func() any { return new(round) }}

// newRound returns a round without requests. Only the calling goroutine ever sees it.
func (rt *Router) newRound(ctx context.Context, limit time.Duration) *round {
	r := rounds.Get().(*round)
	r.rt = rt
	r.ctx = ctx
	r.limit = limit
	return r
}

func (r *round) release() {
	clear(r.to)
	clear(r.sent)
	*r = round{to: r.to[:0], sent: r.sent[:0]}
	rounds.Put(r)
}
