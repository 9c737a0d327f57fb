package conn

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/buffers"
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
type Call struct {
	factory *Factory
	req     []byte
	first   opaque // of the first request; the others have the following numbers
	want    int    // the number of requests
	Replies []Reply
	one     [1]Reply // the memory of replies for a single request
	text    [16]byte // of an opaque that is being encoded

	state  atomic.Uint32 // the number of replies, and the flags callSent, callLeft, callFailed
	ended  chan bool     // receives true when the call is complete or has failed, and false before that when it is late
	err    error         // why it failed
	orphan Orphan
	posted bool // it has never had a caller

	// Urgent lets the caller of Do write the request, because the connection's writer waits behind all goroutines that can run.
	// The request must be short, and alone on its connection.
	Urgent bool

	Began time.Time
	limit time.Duration // from then on the call is late
	park  time.Duration // how long the server may keep a request parked

	// The connection's.
	matched int    // the number of replies that have arrived
	late    bool   // the caller knows that the call is late
	values  []byte // memory for the values of several replies

	// Of the lease-get at the end of the call, see list.
	Names  []string // the keys of all requests of the call. They are the caller's strings, so the connection reads only their lengths
	prefix int      // the length of the namespace, which names do not have
	list   int      // where the keys of the lease-get begin in req
	sign   uint64   // of the list
	keys   []byte   // its keys without a reply, as in req; nil if there is no lease-get
}

const (
	callSent uint32 = 1 << (iota + 29)
	callLeft
	callFailed
)

// repliesOf returns the number of replies in a state.
func repliesOf(state uint32) int { return int(state & (callSent - 1)) }

// NewCall returns a call for at most n requests, which is late after limit.
func (f *Factory) NewCall(n int, began time.Time, limit time.Duration) *Call {
	k := f.calls.Get().(*Call)
	k.first = opaque(f.Requests.Add(uint64(n))) - opaque(n) + 1
	k.Began, k.limit = began, limit
	if k.Replies == nil {
		k.Replies = k.one[:0]
	}
	return k
}

// Add adds a request for a key to a call. It uses r as its own. Its Echo.Flags are nil, or end with O. The error
// wraps errInvalid.
func (k *Call) Add(r *protocol.Request, key []byte) error {
	if r.Echo.Flags == nil {
		r.Echo.Flags = flagsNone
	}
	r.Key, r.Echo.Opaque = key, (k.first + opaque(k.want)).append(k.text[:0])
	if ns := k.factory.Namespace; ns != "" {
		whole := copyRequest(r) // the caller may send the request again
		defer whole.Release()
		r = &whole.Request
		ns.qualify(r, whole.Room[:0])
	}
	if len(r.Body) > maxKept {
		const line = 1 << 10
		k.req = buffers.Grow(k.req, line+len(r.Body))
	}
	req, err := protocol.AppendRequest(k.req, r)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	k.req = req
	k.want++
	k.Replies = append(k.Replies, Reply{})
	k.park = max(k.park, r.Wait)
	if r.Verb == protocol.VerbLN {
		k.park = r.LeaseFor
	}
	return nil
}

// AddCopy is Add for a request on the caller's stack, which Add would move to the heap.
func (k *Call) AddCopy(r *protocol.Request) error {
	own := copyRequest(r)
	defer own.Release()
	return k.Add(&own.Request, r.Key)
}

// Scratch is the memory for a request while it is encoded.
type Scratch struct {
	protocol.Request
	Room [protocol.MaxKey]byte // memory for Key
}

var requestCopies = sync.Pool{New: func() any { return new(Scratch) }}

// NewScratch returns memory whose contents are undefined.
func NewScratch() *Scratch { return requestCopies.Get().(*Scratch) }

func copyRequest(r *protocol.Request) *Scratch {
	own := NewScratch()
	own.Request = *r
	return own
}

// Release returns the memory for another request.
func (r *Scratch) Release() {
	r.Body = nil // it may be large
	requestCopies.Put(r)
}

// MaxBatch limits the requests of one call.
const MaxBatch = 512

// Full reports whether the call should be sent before another request or key is added.
func (k *Call) Full() bool {
	if len(k.Names) > 0 { // END is one more reply
		return len(k.Names) == MaxBatch-1 || len(k.req) >= writeBuffer/2
	}
	return k.want == MaxBatch || len(k.req) >= writeBuffer
}

var flagsNone = []byte("O")

// maxKept limits the memory of a call in the pool: the bytes of its requests, and the replies.
const maxKept = 64 << 10

// Release returns a call to the pool that the connection does not use any more: a complete one, or
// one that was not queued.
func (k *Call) Release() {
	req, replies := k.req[:0], k.Replies[:0]
	if cap(req) > maxKept {
		req = nil
	}
	if n := cap(replies); n == 1 || n > 2*MaxBatch { // append rounds up
		replies = nil
	}
	clear(k.Replies)
	clear(k.Names)
	*k = Call{factory: k.factory, ended: k.ended, req: req, Replies: replies, Names: k.Names[:0]}
	k.factory.calls.Put(k)
}

// send reports whether to send the call: not if its caller has left.
func (k *Call) send() bool {
	return k.state.CompareAndSwap(0, callSent)
}

// deliver gives a reply to the caller, or to orphan if the caller has left.
func (k *Call) deliver(a *arrival) {
	rep := &k.Replies[a.i]
	*rep = a.Reply
	if a.Value != nil {
		rep.Value = k.keep(a.Value, k.want-a.i)
	}
	for i := a.i + 1; i < a.i+a.n; i++ {
		k.Replies[i] = a.Reply
	}
	last := a.i+a.n == k.want
	for {
		s := k.state.Load()
		switch {
		case s&callLeft != 0, k.posted:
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
func (k *Call) keep(value []byte, left int) []byte {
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
func (k *Call) fail(err error) {
	k.err = err
	if k.state.Or(callFailed)&callLeft == 0 {
		k.ended <- true
	}
}

// wait blocks until the call has ended. It returns nil when the call has ended, or else the reason why the caller should leave.
func (k *Call) wait(ctx context.Context) error {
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
		return fmt.Errorf("no reply within %v: %w", max(k.limit, 0).Round(time.Millisecond), os.ErrDeadlineExceeded)
	}
	return nil
}

// Orphan gets the reply to request i of a call whose caller has left. The connection's reader calls it, so it must not block.
type Orphan func(i int, rep Reply)

// Do is Exchange and Await for a call of one request. It calls orphan only if the caller leaves, so that a hit allocates no function.
// After an error the call must not be used any more.
func (c *Conn) Do(ctx context.Context, k *Call, orphan func() Orphan) error {
	if err := c.Exchange(ctx, k); err != nil {
		k.Release()
		return err
	}
	if why := k.wait(ctx); why != nil && k.leave(orphan()) {
		return c.unanswered(k, why)
	}
	return k.err
}

// Await waits for the replies to a call on c, and returns how many have arrived. Unless these are all, the error
// says why, the result of orphan gets the others, and the call must not be released.
func (c *Conn) Await(ctx context.Context, k *Call, orphan func() Orphan) (arrived int, err error) {
	if err = k.wait(ctx); err != nil && k.leave(orphan()) {
		err = c.unanswered(k, err)
	} else {
		err = k.err
	}
	return repliesOf(k.state.Load()), err
}

// leave gives a call up, because its caller stops waiting. orphan, which may be nil, gets the replies that have not arrived. The
// connection's reader calls it, so it must not block. If left is false, the call has just ended.
func (k *Call) leave(orphan Orphan) (left bool) {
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

// unanswered returns the error of a call that its caller has left.
func (c *Conn) unanswered(k *Call, why error) error {
	return c.newError(c.Addr, k.state.Load()&callSent != 0, why)
}
