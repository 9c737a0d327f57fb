package conn

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// receiver is what the goroutine that reads needs.
type receiver struct {
	in      *replyReader
	arrived []arrival
	list    *Call // the first call in flight, if the next reply is to its lease-get
	ended   int   // how many calls the replies of the last read have ended so far
	lists   int   // how many of them are lists
	calm    int   // how many calls came one at a time since the last that did not
}

// arrival is a reply and the request to which it belongs. The memory of value, opaque and key is the
// receiver's buffer.
type arrival struct {
	Reply
	opaque []byte
	key    []byte // in the reply to a lease-get
	to     *Call
	i      int // the number of the request in its call
	n      int // the number of requests that it ends; above 1 only for an error
}

// receive reads replies until own is complete. If own is nil, it reads until the loop may rest.
func (c *Conn) receive(src io.Reader, own *Call) error {
	r := &c.receiver
	for {
		if r.list != nil {
			c.receiveHits()
		}
		var err error
		r.arrived, err = r.in.next(r.arrived[:0])
		if len(r.arrived) == 0 {
			if err == nil {
				c.noteCrowd()
				err = r.in.fill(src)
			}
			if err != nil {
				return err
			}
			continue
		}
		matched, err := c.match(r.arrived)
		for i := range matched {
			r.arrived[i].to.deliver(&r.arrived[i])
		}
		clear(r.arrived)
		switch {
		case err != nil:
			return err
		case own != nil && own.matched == own.want:
			return nil
		case own == nil && r.calm >= calmReplies && !c.polls() && c.startRest():
			return nil
		}
	}
}

// match finds the requests to which replies belong. After an error, only the first n have one.
func (c *Conn) match(arrived []arrival) (n int, err error) {
	c.receiver.list = nil
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.err != nil {
		return 0, c.mu.err
	}
	ended, replies := 0, 0
	for n = range arrived {
		a := &arrived[n]
		if err = c.checkLocked(a); err != nil {
			break
		}
		k := c.mu.inflight.head()
		a.to, a.i, a.n = k, k.matched, k.endedBy(a)
		replies += a.n
		c.noteBytes(len(a.Value) * k.want)
		k.matched += a.n
		if k.matched == k.want {
			c.mu.inflight.pop()
			c.noteTripLocked(k)
			ended++
			if k.keys != nil {
				c.receiver.lists++
			}
		}
	}
	if err == nil {
		n = len(arrived)
		c.replies.Add(uint64(n))
	}
	c.finishLocked(replies)
	c.receiver.ended += ended
	more := c.mu.inflight.len()
	if more > 0 {
		k := c.mu.inflight.head()
		c.mu.heard = time.Now() // without calls in flight nothing needs it
		c.alarmLocked(c.mu.heard.Add(c.stall + k.park))
		if err == nil && k.keys != nil && k.matched > 0 {
			c.receiver.list = k
		}
	}
	switch {
	case ended > 1, c.mu.afterPause, len(c.mu.pending) > 0, more > 1, more == 1 && c.mu.inflight.head().matched == 0:
		c.receiver.calm = 0
	case ended == 1:
		c.receiver.calm++
	}
	return n, err
}

// checkLocked returns an error if a reply does not belong to the first request in flight. That stays in
// inflight, so that fail also reports the error to its caller.
func (c *Conn) checkLocked(a *arrival) error {
	if a.Code.Failed() && strings.HasPrefix(a.Text, tlsRequired) {
		return errPlaintext
	}
	if a.Code == protocol.CodeError && a.Text != "" {
		// An ERROR with a text concerns the connection, not a request: there are too many.
		return fmt.Errorf("the server rejected the connection: %s", a.Text)
	}
	if c.mu.inflight.len() == 0 {
		return fmt.Errorf("%w: a reply without a request", ErrGarbage)
	}
	if k := c.mu.inflight.head(); !a.Code.Failed() && !k.accept(a) {
		return fmt.Errorf("%w: a reply to another request", ErrGarbage)
	}
	return nil
}

// readLoop reads replies whenever no caller does.
func (c *Conn) readLoop() {
	for {
		if err := c.receive(pollingReader{c}, nil); err != nil {
			c.fail(readError(err))
			return
		}
		c.rest()
	}
}

func readError(err error) error {
	switch {
	case errors.Is(err, ErrGarbage):
		return err
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("connection closed by the server: %w", err)
	default:
		return fmt.Errorf("read: %w", err)
	}
}
