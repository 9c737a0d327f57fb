package conn

import (
	"errors"
	"os"
	"time"
)

// While all processors are busy, Go looks at its sockets only every 10 ms, and then queues their goroutines behind all others. A
// goroutine that a timer wakes runs next. So a connection whose replies are urgent can poll, by short deadlines.

const pollEvery = time.Millisecond

// PollFor makes the connection poll for some time.
func (c *Conn) PollFor(d time.Duration) { c.pollsUntil.Store(int64(time.Since(origin) + d)) }

func (c *Conn) polls() bool { return isAhead(&c.pollsUntil) }

// pollingReader is the socket of the reading goroutine.
type pollingReader struct{ *Conn }

func (c pollingReader) Read(b []byte) (int, error) {
	for c.polls() && c.nc.SetReadDeadline(time.Now().Add(pollEvery)) == nil {
		n, err := c.nc.Read(b)
		_ = c.nc.SetReadDeadline(time.Time{}) // fails only on a closed connection, and then Read fails too
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
	}
	return c.nc.Read(b)
}
