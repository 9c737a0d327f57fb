package routing

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
)

// Event has the fields of client.RequestEvent.
type Event struct {
	Command  string
	Node     string
	Keys     int
	Duration time.Duration
	Err      error
}

// TooLarge begins the error with which a node rejects a large value.
const TooLarge = "object too large"

// Observe sets the function that gets all requests. Without one, the router does not read the clock for them.
func (rt *Router) Observe(f func(context.Context, Event)) { rt.observer.Store(&f) }

// clock returns the time if there is an observer, and else the zero time.
func (rt *Router) clock() (now time.Time) {
	if rt.observer.Load() != nil {
		now = time.Now()
	}
	return now
}

// nodeError returns the error in a reply if it shows a problem of the node, and nil if only the request's value was at fault.
func (rt *Router) nodeError(rep *conn.Reply) error {
	if strings.HasPrefix(rep.Text, TooLarge) {
		return nil
	}
	return rt.config.ReplyError(rep)
}

// requested tells the observer of a request that has a reply or an error.
func (rt *Router) requested(ctx context.Context, addr string, r *protocol.Request, began time.Time, rep *conn.Reply, err error) {
	if observe := rt.observer.Load(); observe != nil {
		if err == nil {
			err = rt.nodeError(rep)
		}
		(*observe)(ctx, Event{Command: commandOf(r), Node: addr, Keys: 1, Duration: time.Since(began), Err: err})
	}
}

// requestedAll is requested for the requests of a part. Those with the same verb are one event.
func (rt *Router) requestedAll(ctx context.Context, p *part) {
	observe := rt.observer.Load()
	if observe == nil {
		return
	}
	took := time.Since(p.call.Began)
	for i, first := range p.items {
		same := func(it *Item) bool { return it.Request.Verb == first.Request.Verb }
		if slices.ContainsFunc(p.items[:i], same) {
			continue
		}
		e := Event{Command: commandOf(first.Request), Node: p.on.Addr, Duration: took}
		for _, it := range p.items[i:] {
			if !same(it) {
				continue
			}
			e.Keys++
			if e.Err == nil {
				e.Err = it.Err
			}
			if e.Err == nil {
				e.Err = rt.nodeError(&it.Reply)
			}
		}
		(*observe)(ctx, e)
	}
}

// unconnected tells the observer that there was no connection for a request. began is from clock.
func (rt *Router) unconnected(ctx context.Context, n *node, began time.Time, err error) {
	if !began.IsZero() {
		(*rt.observer.Load())(ctx, Event{Command: "connect", Node: n.shared.Addr, Duration: time.Since(began), Err: err})
	}
}

// listed is requested for a list.
func (rt *Router) listed(ctx context.Context, l *list, began time.Time, err error) {
	if observe := rt.observer.Load(); observe != nil {
		(*observe)(ctx, Event{Command: "lease-get", Node: l.on.Addr, Keys: len(l.call.Names), Duration: time.Since(began), Err: err})
	}
}

func commandOf(r *protocol.Request) string {
	if r.Wait > 0 {
		return "lg w"
	}
	return r.Verb.String()
}
