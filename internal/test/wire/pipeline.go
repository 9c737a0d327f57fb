package wire

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// ErrMalformed means that a reply breaks the framing of the protocol.
var ErrMalformed = errors.New("malformed reply")

// Reply is a line of the server, with its data block if it is VA or VALUE.
type Reply struct {
	Words []string // at least one
	Data  []byte
}

// Code is the first word.
func (r Reply) Code() string { return r.Words[0] }

// Flag returns the argument of a flag, such as the token of L.
func (r Reply) Flag(letter string) (argument string, ok bool) {
	for _, word := range r.Words[1:] {
		if argument, ok = strings.CutPrefix(word, letter); ok {
			return argument, true
		}
	}
	return "", false
}

func (r Reply) String() string { return strings.Join(r.Words, " ") }

// Pipeline is a connection for programs that generate their requests, and whose server may be down at times. It connects
// when it is used, and again after an error. One goroutine at a time may use it.
type Pipeline struct {
	Addr    string
	Timeout time.Duration // for connecting, and for each Send with all its replies

	conn net.Conn
	in   *bufio.Reader
}

// Send sends requests, each with its line end.
func (p *Pipeline) Send(requests []byte) error {
	if p.conn == nil {
		conn, err := net.DialTimeout("tcp", p.Addr, p.Timeout)
		if err != nil {
			return err
		}
		p.conn, p.in = conn, bufio.NewReader(conn)
	}
	err := p.conn.SetDeadline(time.Now().Add(p.Timeout))
	if err == nil {
		_, err = p.conn.Write(requests)
	}
	if err != nil {
		p.Close()
	}
	return err
}

// Receive returns the next reply. After an error, the remaining replies are lost.
func (p *Pipeline) Receive() (Reply, error) {
	if p.conn == nil {
		return Reply{}, net.ErrClosed
	}
	_ = p.conn.SetReadDeadline(time.Now().Add(p.Timeout)) // each reply has its own time; after an error the read fails too
	r, err := readReply(p.in)
	if err != nil {
		p.Close()
	}
	return r, err
}

// Close closes the connection, if there is one.
func (p *Pipeline) Close() {
	if p.conn != nil {
		_ = p.conn.Close() // the caller has given up its replies
		p.conn = nil
	}
}

func readReply(in *bufio.Reader) (Reply, error) {
	line, err := in.ReadString('\n')
	if err != nil {
		return Reply{}, err
	}
	r := Reply{Words: strings.Fields(line)}
	var length string
	switch {
	case len(r.Words) == 0:
		return Reply{}, fmt.Errorf("%w: an empty line", ErrMalformed)
	case r.Code() == "VA" && len(r.Words) > 1:
		length = r.Words[1]
	case r.Code() == "VALUE" && len(r.Words) > 3:
		length = r.Words[3]
	default:
		return r, nil
	}
	n, err := strconv.ParseUint(length, 10, 30)
	if err != nil {
		return Reply{}, fmt.Errorf("%w: %q", ErrMalformed, line)
	}
	block := make([]byte, n+2)
	if _, err := io.ReadFull(in, block); err != nil {
		return Reply{}, err
	}
	if string(block[n:]) != "\r\n" {
		return Reply{}, fmt.Errorf("%w: the data block after %q has another length", ErrMalformed, line)
	}
	r.Data = block[:n]
	return r, nil
}
