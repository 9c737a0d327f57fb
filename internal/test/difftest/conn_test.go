package difftest

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"time"
)

const (
	// patience is how long a server may take for a step. After that, it waits for more data.
	patience = 2 * time.Second
	// quiet is how long a server must send nothing after a step that leaves it waiting for data.
	quiet = 40 * time.Millisecond
	// meal is the number of barriers after a step whose data may swallow some.
	meal = 40
)

// Reply is the reply to a step.
type Reply struct {
	Bytes  []byte // without that to the barrier
	Closed bool   // the server closed the connection
	Silent bool   // there was no reply to the barrier
}

// end describes how the reply ended.
func (r *Reply) end() string {
	switch {
	case r.Closed:
		return "closes"
	case r.Silent:
		return "waits"
	}
	return "goes on"
}

// conn is a connection that is opened when it is needed.
type conn struct {
	addr  string
	sock  net.Conn
	seq   int
	chunk [64 << 10]byte
}

func (c *conn) close() {
	if c.sock != nil {
		_ = c.sock.Close() // it is not used again
	}
	c.sock = nil
}

// exchange sends a step and reads the reply. It returns an error if it cannot connect; everything else that a
// server may do is a reply.
func (c *conn) exchange(payload string, s *Step) (Reply, error) {
	if c.sock == nil {
		sock, err := net.DialTimeout("tcp", c.addr, patience)
		if err != nil {
			return Reply{}, err
		}
		c.sock = sock
	}
	barrier, answer := "mn\r\n", "MN\r\n"
	if s.Hungry || strings.Contains(payload, "mn") {
		// All replies to mn are equal. So where there may be several, the last barrier has a name.
		c.seq++
		barrier = fmt.Sprintf("%smg . O%d\r\n", strings.Repeat("mn\r\n", meal), c.seq)
		answer = fmt.Sprintf("EN O%d\r\n", c.seq)
	}
	within := patience
	if s.Stuck {
		barrier, within = "", quiet
	}
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		// The reply shows what became of the connection, so errors do not matter.
		text := payload + barrier
		_ = c.sock.SetWriteDeadline(time.Now().Add(2 * patience))
		if s.Cut > 0 && s.Cut < len(text) {
			_, _ = c.sock.Write([]byte(text[:s.Cut]))
			time.Sleep(200 * time.Microsecond) // so that the server reads it alone
			text = text[s.Cut:]
		}
		_, _ = c.sock.Write([]byte(text))
	}()
	r := c.read(answer, within)
	if r.Closed || r.Silent || s.Stuck {
		_ = c.sock.Close() // this also ends the write
		defer c.close()
	}
	<-sent
	return r, nil
}

var memcachedTime = regexp.MustCompile(`(?s)STAT time (\d+)\r\n.*STAT libevent `)

// now returns the time from which the server counts to a Unix time. For a memcached that is its own clock, which on a
// busy machine may be two seconds behind. Every other server must follow the machine's clock.
func (c *conn) now() time.Time {
	if c.addr != "" {
		r, _ := c.exchange("stats\r\n", &Step{}) // the step that follows reports a failure to connect
		if m := memcachedTime.FindSubmatch(r.Bytes); m != nil {
			return time.Unix(int64(atoi(string(m[1]))), 0)
		}
	}
	return time.Now()
}

// read reads up to the reply to the barrier.
func (c *conn) read(answer string, within time.Duration) Reply {
	var in []byte
	for {
		_ = c.sock.SetReadDeadline(time.Now().Add(within)) // Read reports a closed socket
		n, err := c.sock.Read(c.chunk[:])
		in = append(in, c.chunk[:n]...)
		if rest, ok := bytes.CutSuffix(in, []byte(answer)); ok && (len(rest) == 0 || bytes.HasSuffix(rest, []byte("\n"))) {
			return Reply{Bytes: rest}
		}
		if n == 0 {
			silent := errors.Is(err, os.ErrDeadlineExceeded)
			return Reply{Bytes: in, Closed: !silent, Silent: silent}
		}
	}
}
