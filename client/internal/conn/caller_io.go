package conn

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// reading says which goroutine reads from the connection, and so owns conn.receiver.
//
//	Case byLoop → byNobody:   calls came one at a time for a while; the loop rests.
//	Case byNobody → byCaller: a call on the idle connection.
//	Case byCaller → byNobody: its reply has arrived.
//	Case byCaller → byLoop:   other calls are waiting, or the reply is slow, or the connection ended.
//	Case byNobody → byLoop:   the writer has sent something, or no call has come for restTime.
type reading uint8

const (
	byLoop reading = iota
	byNobody
	byCaller
)

const (
	// maxAlone is the maximum length of requests that a caller writes itself. An idle connection takes so
	// much at once. While a longer write waited for the server, the caller would not notice the end of its
	// context.
	maxAlone = 8 << 10

	// The loop rests after calmReplies calls that came one at a time. It returns when there was no call
	// for restTime, because only a reader notices that the server has closed the connection.
	calmReplies = 8
	restTime    = 5 * time.Millisecond
)

// Exchange is Submit for a caller that waits for nothing else. If the connection is idle and its loop
// rests, the caller writes the request and reads the reply. If that takes longer than about restTime,
// the loop takes over, and the caller can notice the end of its context.
//
// A caller who comes after a pause only writes. The loop does not rest for such calls, because each rest costs wake-ups too.
func (c *Conn) Exchange(ctx context.Context, k *Call) error {
	writes, reads := c.startAlone(ctx, k)
	if !writes {
		err := c.Submit(ctx, k)
		if k.Urgent {
			c.Flush()
		}
		return err
	}
	if !reads {
		_, err := c.nc.Write(c.out)
		c.writer.Unlock()
		if err != nil {
			c.fail(fmt.Errorf("write: %w", err))
		}
		return nil
	}
	_, err := c.lone.Write(k.req)
	c.writer.Unlock()
	if err == nil {
		err = c.receive(c.lone, k)
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) { // that one is from rest
		c.fail(readError(err))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && c.idleLocked() {
		c.readLocked(byNobody)
	} else {
		c.readLocked(byLoop)
	}
	return nil
}

// startAlone makes the caller the writer if the connection is idle, and also the reader if nobody else is.
func (c *Conn) startAlone(ctx context.Context, k *Call) (writes, reads bool) {
	if len(k.req) > maxAlone || k.park > 0 || ctx.Err() != nil {
		return false, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	reads = c.mu.reading == byNobody
	afterPause := c.mu.reading == byLoop && k.Began.Sub(c.mu.lastBegan) > restTime
	if c.mu.err != nil || !reads && !afterPause || c.Load() > 0 || !c.writer.TryLock() {
		return false, false
	}
	c.startLocked(k)
	k.send()
	c.mu.inflight.push(k)
	if afterPause {
		c.mu.afterPause = true
		c.out = append(c.out[:0], k.req...) // the loop may end the call before it is written
		return true, false
	}
	c.mu.alone++
	c.readLocked(byCaller)
	return true, true
}

// idleLocked reports whether nothing is left to do for the goroutine that reads.
func (c *Conn) idleLocked() bool {
	return c.mu.err == nil && c.Load() == 0 && !c.receiver.in.buffered()
}

// rest returns when it is the loop's turn to read again.
func (c *Conn) rest() {
	tick := time.NewTicker(restTime)
	defer tick.Stop()
	for alone := -1; ; {
		select {
		case <-c.turn:
			_ = c.nc.SetReadDeadline(time.Time{}) // fails only on a closed connection, and then Read fails too
			return
		case <-tick.C:
		}
		c.mu.Lock()
		switch {
		case c.mu.alone != alone:
			alone = c.mu.alone
		case c.mu.reading == byNobody:
			c.readLocked(byLoop)
		case c.mu.reading == byCaller:
			// Its reply is slow. It stops reading, so that it notices the end of its context.
			_ = c.nc.SetReadDeadline(time.Unix(1, 0))
		}
		c.mu.Unlock()
	}
}

// startRest lets callers read, if the connection is idle.
func (c *Conn) startRest() bool {
	c.receiver.calm = 0
	if c.nc.SetReadDeadline(time.Time{}) != nil {
		return false // nothing could interrupt a caller that reads
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.idleLocked() {
		return false
	}
	c.readLocked(byNobody)
	return true
}

// readLocked sets the goroutine that reads next.
func (c *Conn) readLocked(by reading) {
	c.mu.reading = by
	if by == byLoop {
		c.turn <- struct{}{} // the loop is resting, so this does not block
	}
}
