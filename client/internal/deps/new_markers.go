package deps

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

// markerSeconds is the longest TTL.
const markerSeconds = 30 * 24 * 3600

// newMarkers are absent markers whose leases a read has got.
type newMarkers struct {
	parts []*Part
	fills []routing.Item
}

func (m *newMarkers) add(p *Part, token uint64) {
	p.Data = fmt.Appendf(nil, "%016x%016x", rand.Uint64(), rand.Uint64()^uint64(time.Now().UnixNano()))
	m.parts = append(m.parts, p)
	m.fills = append(m.fills, routing.Item{Request: &protocol.Request{
		Verb: protocol.VerbLS, Key: []byte(p.Key), Body: p.Data,
		Token: token, HasToken: true, TTL: markerSeconds, HasTTL: true,
	}})
}

// FillsWork reports whether the last fill of markers had no error. Otherwise readers wait for their fills, and so learn why.
func (c *Checker) FillsWork() bool { return c.fillsWork.Load() }

// fillMarkers lets the fills travel beside the statement. Only a marker's lease must precede that: a later change voids the
// lease, and then no marker ever has the value that the result has recorded.
func (c *Checker) fillMarkers(ctx context.Context, made newMarkers) {
	fills := made.fills
	switch {
	case len(fills) == 0:
	case c.FillsWork():
		c.config.Router.FillAhead(ctx, fills, func() { c.endFills(fills) })
	default:
		c.config.Router.DoAll(ctx, routing.ReadLane, fills, c.config.RequestTimeout, nil)
		c.endFills(fills)
		for i, p := range made.parts {
			p.Err = fills[i].Err
		}
	}
}

// endFills turns the replies into errors, and releases the leases that are still open.
func (c *Checker) endFills(fills []routing.Item) {
	work := true
	for i := range fills {
		it := &fills[i]
		switch {
		case it.Err != nil, it.Reply.Code == protocol.CodeHD:
		case it.Reply.Code == protocol.CodeNS: // its rows have just changed
			it.Err = ErrBusy
		default:
			it.Err = c.config.Router.Unexpected(it.On, &it.Reply)
		}
		work = work && (it.Err == nil || it.Err == ErrBusy)
		if it.Sent.IsZero() || it.Reply.Code == protocol.CodeClientError {
			c.config.Router.Post(&protocol.Request{Verb: protocol.VerbLA, Key: it.Key, Token: it.Request.Token, HasToken: true})
		}
	}
	c.fillsWork.Store(work)
}

// awaitMarkers lets the new markers arrive before their value, which other readers would reject without them.
func (r *Recorder) awaitMarkers(ctx context.Context) {
	r.mu.Lock()
	keys := slices.Collect(maps.Keys(r.parts))
	r.mu.Unlock()
	r.source.checker.config.Router.AwaitFills(ctx, keys...)
}
