package deps

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

// The requests for a key that another process fills under this client's lease; see sqldeps.Mailbox.

// LeaseMailbox returns the token of a lease, or 0.
func (c *Checker) LeaseMailbox(key string, length time.Duration) uint64 {
	rt := c.config.Router
	req := &protocol.Request{Verb: protocol.VerbLG, Key: []byte(key), LeaseFor: length}
	rep, _, err := rt.Do(rt.Context(), routing.ReadLane, req, c.config.RequestTimeout, c.config.LateLease)
	if err != nil || rep.Code != protocol.CodeLE {
		return 0
	}
	return rep.Token
}

// AwaitMailbox parks a read. Without a value, it reports whether the lease still lasts.
func (c *Checker) AwaitMailbox(ctx context.Context, key string, wait time.Duration) (value []byte, leased bool) {
	req := &protocol.Request{Verb: protocol.VerbLG, Key: []byte(key), Wait: wait, Echo: protocol.Echo{Flags: []byte("vO")}}
	rep, _, err := c.config.Router.Do(ctx, routing.MailboxLane, req, wait+c.config.RequestTimeout, c.config.LateLease)
	if err != nil {
		return nil, false
	}
	c.config.LateLease([]byte(key), rep)
	return rep.Value, rep.Code == protocol.CodeWT
}
