package load

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// Habit is how the connections of a crowd behave.
type Habit string

const (
	Idle       Habit = "idle"               // connect and send nothing
	HalfAsked  Habit = "half a request"     // send half a request, and then nothing
	OneByte    Habit = "one byte at a time" // send requests byte by byte
	SlowReader Habit = "slow readers"       // request much and read little
	ComeAndGo  Habit = "come and go"        // connect, send a request, close, and again
)

const (
	tick      = time.Millisecond
	turn      = 100     // ticks after which each connection of a crowd acts again
	slowRead  = 1000    // bytes of a read
	slowQueue = 4 << 10 // receive buffer of slow readers
	slowGets  = 100     // requests of each slow reader
)

// Crowd is a number of connections that a generator serves beside its own and does not measure:
// they show their effect on the others.
type Crowd struct {
	habit Habit
	addr  string
	fds   []int // -1: closed by the server
	next  int
	sent  int // bytes of requests, by each connection
	text  []byte
	in    [slowRead]byte

	Closed int // by the server
}

// Annoy connects a crowd of n. Its requests are for key, which should have a large value for slow readers.
func (g *Generator) Annoy(addr string, h Habit, n int, key uint32) (*Crowd, error) {
	c := &Crowd{habit: h, addr: addr}
	c.text, _ = appendGet(nil, nil, g.w.Dialect, []uint32{key}, 0, 0)
	g.crowds = append(g.crowds, c)
	buffer, first := 0, []byte(nil)
	switch h {
	case HalfAsked:
		first = c.text[:len(c.text)/2]
	case SlowReader:
		buffer = slowQueue
		for range slowGets {
			first = append(first, c.text...)
		}
	}
	for range n {
		fd, err := dial(addr, buffer)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", h, err)
		}
		c.fds = append(c.fds, fd)
		if len(first) > 0 {
			transfer(unix.SYS_WRITE, fd, first) // on an error the server has closed the connection, which it may
		}
	}
	return c, nil
}

func (c *Crowd) close() {
	for _, fd := range c.fds {
		if fd >= 0 {
			hangUp(fd)
		}
	}
}

// tick lets the next few connections act.
func (c *Crowd) tick() {
	if c.habit == Idle || c.habit == HalfAsked || len(c.fds) == 0 {
		return
	}
	for range max(1, len(c.fds)/turn) {
		if c.fds[c.next] >= 0 && !c.act(&c.fds[c.next]) {
			hangUp(c.fds[c.next])
			c.fds[c.next] = -1
			c.Closed++
		}
		c.next++
		if c.next == len(c.fds) {
			c.next = 0
			c.sent++
		}
	}
}

// act returns false if the server has closed the connection.
func (c *Crowd) act(fd *int) bool {
	switch c.habit {
	case ComeAndGo:
		next, err := dial(c.addr, 0)
		if err != nil {
			return false
		}
		hangUp(*fd)
		*fd = next
		_, errno := transfer(unix.SYS_WRITE, next, c.text)
		return errno == 0
	case OneByte:
		at := c.sent % len(c.text)
		if _, errno := transfer(unix.SYS_WRITE, *fd, c.text[at:at+1]); errno != 0 && errno != unix.EAGAIN {
			return false
		}
	}
	n, errno := transfer(unix.SYS_READ, *fd, c.in[:])
	return errno == unix.EAGAIN || errno == 0 && n > 0
}
