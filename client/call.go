package client

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// A call is one or more requests that travel together on one connection.
//
//	Case queued → sent:    the writer took it; its bytes may be on the wire.
//	Case sent → complete:  all replies have arrived.
//	Case any → left:       the caller has left. Requests that were not sent never are; the replies
//	                       to the others are read, and passed to orphan.
//	Case any → failed:     the connection has ended.
//
// While a call is sent, the connection's reader writes a reply, and then counts it in state. The caller
// reads only the counted ones, even after it has left.
//
// INVARIANT: the call owns req. The caller may change its own buffers as soon as its
// method has returned, even while an abandoned request is still being written.
type call struct {
	pool    *sync.Pool // where release puts it
	req     []byte
	first   opaque // of the first request; the others have the following numbers
	want    int    // the number of requests
	replies []reply
	one     [1]reply // the memory of replies for a single request
	text    [16]byte // of an opaque that is being encoded

	state  atomic.Uint32 // the number of replies, and the flags callSent, callLeft, callFailed
	ended  chan bool     // receives true when the call is complete or has failed, and false before that when it is late
	err    error         // why it failed
	orphan func(i int, rep reply)

	began time.Time
	limit time.Duration // from then on the call is late
	park  time.Duration // how long the server may keep a request parked

	// The connection's.
	matched int    // the number of replies that have arrived
	late    bool   // the caller knows that the call is late
	values  []byte // memory for the values of several replies

	// Of the lease-get at the end of the call, see list.
	names  []string // the keys of all requests of the call
	prefix int      // the length of the namespace, which names do not have
	list   int      // where it begins in req
	keys   []byte   // its keys without a reply, as in req; nil if there is no lease-get
}

const (
	callSent uint32 = 1 << (iota + 29)
	callLeft
	callFailed
)

// repliesOf returns the number of replies in a state.
func repliesOf(state uint32) int { return int(state & (callSent - 1)) }

// newCallPool returns a pool for the calls of one client. Clients do not share their calls, because a channel belongs
// to the bubble of testing/synctest in which it was made, and cannot be used in another.
func newCallPool() *sync.Pool {
	p := new(sync.Pool)
	p.New = func() any { return &call{pool: p, ended: make(chan bool, 2)} }
	return p
}

// newCall returns a call for at most n requests.
func (c *Client) newCall(n int, began time.Time, limit time.Duration) *call {
	k := c.calls.Get().(*call)
	k.first = opaque(c.opaques.Add(uint64(n))) - opaque(n) + 1
	k.began, k.limit = began, limit
	if k.replies == nil {
		k.replies = k.one[:0]
	}
	return k
}

// compose adds a request for a key to a call. It uses r, whose Echo.Flags may be nil, as its own. The error
// wraps ErrInvalid.
func (c *Client) compose(k *call, r *protocol.Request, key []byte) error {
	if r.Echo.Flags == nil {
		r.Echo.Flags = flagsNone
	}
	r.Key, r.Echo.Opaque = key, (k.first + opaque(k.want)).append(k.text[:0])
	if ns := namespace(c.o.Namespace); ns != "" {
		whole := copyRequest(r) // the caller may send the request again
		defer whole.release()
		r = &whole.Request
		ns.qualify(r, whole.key[:0])
	}
	req, err := protocol.AppendRequest(k.req, r)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	k.req = req
	k.want++
	k.replies = append(k.replies, reply{})
	k.park = max(k.park, r.Wait)
	return nil
}

// composeCopy is compose for a request on the caller's stack, which compose would move to the heap.
func (c *Client) composeCopy(k *call, r *protocol.Request) error {
	own := copyRequest(r)
	defer own.release()
	return c.compose(k, &own.Request, r.Key)
}

// requestCopy is the memory for a request while it is encoded.
type requestCopy struct {
	protocol.Request
	key [protocol.MaxKey]byte // memory for Key
}

var requestCopies = sync.Pool{New: func() any { return new(requestCopy) }}

func copyRequest(r *protocol.Request) *requestCopy {
	own := requestCopies.Get().(*requestCopy)
	own.Request = *r
	return own
}

func (r *requestCopy) release() {
	r.Body = nil // it may be large
	requestCopies.Put(r)
}

// maxKept limits the memory of a call in the pool: the bytes of its requests, and the replies.
const maxKept = 64 << 10

// release returns a call to the pool that the connection does not use any more: a complete one, or
// one that was not queued.
func (k *call) release() {
	req, replies := k.req[:0], k.replies[:0]
	if cap(req) > maxKept {
		req = nil
	}
	if n := cap(replies); n == 1 || n > maxBatch {
		replies = nil
	}
	clear(k.replies)
	clear(k.names)
	*k = call{pool: k.pool, ended: k.ended, req: req, replies: replies, names: k.names[:0]}
	k.pool.Put(k)
}

// send reports whether to send the call: not if its caller has left.
func (k *call) send() bool {
	return k.state.CompareAndSwap(0, callSent)
}

// deliver gives a reply to the caller, or to orphan if the caller has left.
func (k *call) deliver(a *arrival) {
	rep := &k.replies[a.i]
	*rep = a.reply
	if a.value != nil {
		rep.value = k.keep(a.value, k.want-a.i)
	}
	for i := a.i + 1; i < a.i+a.n; i++ {
		k.replies[i] = a.reply
	}
	last := a.i+a.n == k.want
	for {
		s := k.state.Load()
		switch {
		case s&callLeft != 0:
			if k.orphan != nil {
				k.orphan(a.i, *rep)
			}
			return
		case s&callFailed != 0:
			return
		case k.state.CompareAndSwap(s, s+uint32(a.n)):
			if last {
				k.ended <- true
			}
			return
		}
	}
}

// maxShared limits the memory that several values share, which is only freed together.
const maxShared = 16 << 10

// keep copies the value of a reply, with which left replies are missing. The values of a call share
// memory if they are small.
func (k *call) keep(value []byte, left int) []byte {
	n := len(value)
	if left > 1 && cap(k.values)-len(k.values) < n {
		k.values = make([]byte, 0, min(left*n, maxShared))
	}
	if cap(k.values)-len(k.values) < n || n == 0 {
		return append(make([]byte, 0, n), value...)
	}
	start := len(k.values)
	k.values = append(k.values, value...)
	return k.values[start:len(k.values):len(k.values)]
}

// fail ends a call that is not complete.
func (k *call) fail(err error) {
	k.err = err
	if k.state.Or(callFailed)&callLeft == 0 {
		k.ended <- true
	}
}

// wait returns nil when the call has ended, or else the reason why the caller should leave.
func (k *call) wait(ctx context.Context) error {
	var ended bool
	if over := ctx.Done(); over == nil { // a select would take longer
		ended = <-k.ended
	} else {
		select {
		case ended = <-k.ended:
		case <-over:
			return ctx.Err()
		}
	}
	if !ended {
		return fmt.Errorf("no reply within %v: %w", k.limit.Round(time.Millisecond), os.ErrDeadlineExceeded)
	}
	return nil
}

// await waits for the replies to a call on c, and returns how many have arrived. Unless these are all, the error
// says why. orphan gets the others, see leave.
func (c *conn) await(ctx context.Context, k *call, orphan func(i int, rep reply)) (arrived int, err error) {
	if err = k.wait(ctx); err != nil && k.leave(orphan) {
		err = c.unanswered(k, err)
	} else {
		err = k.err
	}
	return repliesOf(k.state.Load()), err
}

// leave is called when the caller stops waiting. orphan, which may be nil, gets the replies that have
// not arrived. The connection's reader calls it, so it must not block. If left is false, the call
// has just ended.
func (k *call) leave(orphan func(i int, rep reply)) (left bool) {
	k.orphan = orphan
	for {
		s := k.state.Load()
		if s&callFailed != 0 || repliesOf(s) == k.want {
			for !<-k.ended {
			}
			return false
		}
		if k.state.CompareAndSwap(s, s|callLeft) {
			return true
		}
	}
}

// lateReply handles a reply that arrives after its caller has left. The connection's reader calls it,
// so it must not block.
type lateReply func(c *Client, key []byte, rep reply)

// doOn sends one request on a connection and waits for the reply until ctx ends, at most for limit. It
// begins now.
func (c *Client) doOn(ctx context.Context, on *conn, r *protocol.Request, now time.Time, limit time.Duration, late lateReply) (reply, error) {
	if err := c.admitRead(ctx, on, r); err != nil {
		return reply{}, err
	}
	k := c.newCall(1, now, limit)
	err := c.composeCopy(k, r)
	if err == nil {
		err = on.exchange(ctx, k)
	}
	if err != nil {
		k.release()
		return reply{}, err
	}
	if why := k.wait(ctx); why != nil && k.leave(c.orphan(r.Key, late)) {
		return reply{}, on.unanswered(k, why)
	}
	if k.err != nil {
		return reply{}, k.err
	}
	rep := k.replies[0]
	k.release()
	return rep, nil
}

// orphan makes late the receiver of the reply to a request that is left.
func (c *Client) orphan(key []byte, late lateReply) func(int, reply) {
	if late == nil {
		return nil
	}
	key = bytes.Clone(key)
	return func(_ int, rep reply) { late(c, key, rep) }
}

// unanswered returns the error of a call that its caller has left.
func (c *conn) unanswered(k *call, why error) error {
	return &TransportError{Addr: c.addr, Sent: k.state.Load()&callSent != 0, Err: why}
}
