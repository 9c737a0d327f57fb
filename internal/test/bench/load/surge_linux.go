package load

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"
)

// Surge sends gets at a fixed rate, behind any number of unanswered ones. It has to be several times
// as fast as the server, so it prepares its requests, and checks only the kind and length of replies.
type Surge struct {
	Workload
	Rate          float64 // requests a second; 0 keeps Depth of them under way on each connection
	Deadline      time.Duration
	Warm, Measure time.Duration
}

// Surged has replies a second. Their time counts from when the request was due, even if the socket did
// not take it then.
type Surged struct {
	Served   float64 // values
	Good     float64 // values within the deadline
	Rejected float64 // errors that name the overload, within the deadline
}

const overloadedLine = "SERVER_ERROR overloaded\r\n"

// surge is a running Surge.
type surge struct {
	Surge
	Surged
	requests             []byte // sent again and again
	requestLen, replyLen int
	in                   []byte
	began                time.Duration
}

type surgeConn struct {
	fd       int
	first    int // its first byte of requests
	sent     int // bytes
	replies  int
	left     int  // bytes of the current reply
	rejected bool // the current reply
}

// Run connects and measures. It calls warmed after the warm-up.
func (s Surge) Run(addr string, warmed func()) (Surged, error) {
	if err := s.check(); err != nil {
		return Surged{}, err
	}
	r := &surge{Surge: s, in: make([]byte, 256<<10)}
	r.prepare()
	conns := make([]surgeConn, s.Conns)
	for i := range conns {
		fd, err := dial(addr, 0)
		if err != nil {
			return Surged{}, err
		}
		defer hangUp(fd)
		conns[i] = surgeConn{fd: fd, first: int(s.Keys) / s.Conns * i * r.requestLen}
	}
	r.began = clock()
	if _, err := r.drive(conns, s.Warm); err != nil {
		return Surged{}, err
	}
	warmed()
	return r.drive(conns, s.Measure)
}

func (r *surge) prepare() {
	random, keys := rand.New(rand.NewPCG(r.Seed, 0)), make([]uint32, r.Multi)
	var steps []step
	for range r.Keys {
		for k := range keys {
			keys[k] = random.Uint32N(r.Keys)
		}
		r.requests, steps = appendGet(r.requests, steps[:0], Classic, keys, 0, r.Size)
	}
	r.requestLen = len(r.requests) / int(r.Keys)
	r.replyLen = r.Multi*(len(new(checker).expected(&steps[0]))+int(r.Size)+2) + len(kinds[classicEnd].line)
}

// drive serves the connections in turn for a time, and until there is a value.
func (r *surge) drive(conns []surgeConn, d time.Duration) (Surged, error) {
	r.Surged = Surged{}
	from := clock()
	for i := 0; clock()-from < d || r.Served == 0; i++ {
		if clock()-from > d+silence {
			return Surged{}, fmt.Errorf("no value for %v", silence)
		}
		c := &conns[i%len(conns)]
		if err := r.send(c); err != nil {
			return Surged{}, err
		}
		if err := r.receive(c); err != nil {
			return Surged{}, err
		}
	}
	seconds := (clock() - from).Seconds()
	return Surged{r.Served / seconds, r.Good / seconds, r.Rejected / seconds}, nil
}

// due returns how many requests of a connection were due some time ago. They come due each millisecond.
func (r *surge) due(ago time.Duration) int {
	return int((clock() - r.began - ago).Truncate(time.Millisecond).Seconds() * r.Rate / float64(r.Conns))
}

func (r *surge) send(c *surgeConn) error {
	due := c.replies + r.Depth
	if r.Rate > 0 {
		due = r.due(0)
	}
	for c.sent < due*r.requestLen {
		next := r.requests[(c.first+c.sent)%len(r.requests):]
		n, errno := transfer(unix.SYS_WRITE, c.fd, next[:min(len(next), due*r.requestLen-c.sent)])
		if errno == unix.EAGAIN {
			break
		}
		if errno != 0 {
			return fmt.Errorf("write: %w", errno)
		}
		c.sent += n
	}
	return nil
}

func (r *surge) receive(c *surgeConn) error {
	for {
		n, errno := transfer(unix.SYS_READ, c.fd, r.in)
		switch {
		case errno == unix.EAGAIN:
			return nil
		case errno != 0:
			return fmt.Errorf("read: %w", errno)
		case n == 0:
			return fmt.Errorf("the server closed the connection: %w", io.ErrUnexpectedEOF)
		}
		if err := r.count(c, r.in[:n]); err != nil || n < len(r.in) {
			return err
		}
	}
}

// count counts the replies that end in the bytes.
func (r *surge) count(c *surgeConn, in []byte) error {
	begins := func(with string) bool { return bytes.HasPrefix(in, []byte(with[:min(len(with), len(in))])) }
	for late := r.due(r.Deadline); len(in) > 0; {
		switch {
		case c.left > 0:
		case begins("VALUE "):
			c.left, c.rejected = r.replyLen, false
		case begins(overloadedLine):
			c.left, c.rejected = len(overloadedLine), true
		default:
			return fmt.Errorf("%w: %q", ErrRubbish, start(in))
		}
		n := min(c.left, len(in))
		in, c.left = in[n:], c.left-n
		if c.left > 0 {
			break
		}
		c.replies++
		if !c.rejected {
			r.Served++
		}
		switch {
		case c.replies <= late:
		case c.rejected:
			r.Rejected++
		default:
			r.Good++
		}
	}
	return nil
}
