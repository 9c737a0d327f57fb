package transport

import (
	"bytes"
	"log/slog"
	"time"
)

// probation has the limits of a connection until its client has sent something and has logged in.
type probation struct {
	accepted time.Time
	timer    *time.Timer // kills the connection at the handshake timeout; nil if there is none
	spoke    bool
	replied  int // bytes
}

// maxBeforeLogin limits the sum of all replies to a client that has not logged in.
const maxBeforeLogin = 64 << 10

// noTLS is the reply to a handshake on a port without TLS. The client fails at once, as it is no TLS record.
const noTLS = "CLIENT_ERROR this port does not speak TLS\r\n"

// awaitLogin calls kill if the client does not log in in time.
func (c *connState) awaitLogin(kill func()) {
	if p := c.probation; c.t.HandshakeTimeout > 0 && !c.handler.LoggedIn() {
		p.timer = time.AfterFunc(c.t.HandshakeTimeout-time.Since(p.accepted), kill)
	}
}

// feedOnProbation is Handler.Feed with the limits of the probation.
func (c *connState) feedOnProbation(buf, room []byte) Batch {
	p := c.probation
	if !p.spoke && bytes.HasPrefix(buf, []byte{handshakeRecord, versionMajor}) {
		c.t.Counters.HandshakeFailures.Add(1)
		c.limited(logUnwantedTLS, slog.LevelWarn, "connection closed: the client speaks TLS, and this port does not; start the node with --tls-dir, or switch TLS off in the client")
		return Batch{Used: len(buf), State: Close, Refused: true, Replies: append(room[:0], noTLS...), Now: c.t.host.Now(), Session: c.t.host.Session()}
	}
	p.spoke = true
	b := c.handler.Feed(buf, room)
	if c.handler.LoggedIn() {
		c.endProbation()
		return b
	}
	p.replied += len(b.Replies)
	if p.replied > maxBeforeLogin {
		c.t.Counters.LoginOverflows.Add(1)
		c.limited(logLoginOverflow, slog.LevelWarn, "connection closed: the client keeps sending requests without a login; configure a user in the client")
		b.Replies, b.State, b.Refused = b.Replies[:0], Close, true
	}
	return b
}

// endProbation lifts the limits that hold before the login. It also runs when the connection is closed.
func (c *connState) endProbation() {
	if p := c.probation; p != nil && p.timer != nil && !p.timer.Stop() {
		c.handshakeTimedOut("login")
	}
	c.probation = nil
}

// handshakeTimedOut records that the connection is closed because a step took too long.
func (c *connState) handshakeTimedOut(step string) {
	c.reason = closedByError
	c.t.Counters.HandshakeTimeouts.Add(1)
	c.limited(logHandshakeTimeout, slog.LevelInfo, "connection closed: the client did not complete its "+step+" within --handshake-timeout",
		"timeout", c.t.HandshakeTimeout)
}
