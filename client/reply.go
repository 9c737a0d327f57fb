package client

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// reply is what the client needs of a protocol.Reply.
type reply struct {
	code       protocol.Code
	value      []byte // VA
	text       string // error lines; the address of MV
	flags      uint32
	version    uint64 // of the value, or of the shard map in MV
	ttl        int64  // seconds, -1 for no limit
	token      uint64
	length     time.Duration // e
	nearMillis uint8         // N
	won        bool          // W
	x          bool          // X
	leased     bool          // Z
	doubt      bool          // D
	reason     byte          // NS
}

// set takes what the client needs of a reply, but does not copy the bytes of its value. The replies to lease-get
// become those to lg with the same meaning; only a miss without a lease remains an LVALUE.
func (r *reply) set(from *protocol.Reply) {
	r.code, r.flags, r.version, r.ttl, r.token, r.length = from.Code, from.ClientFlags, from.Version, from.TTL, from.Token, from.For
	r.won, r.x, r.leased, r.doubt, r.reason = from.Won, from.X, from.Leased, from.Doubt, from.Reason
	switch {
	case from.Code == protocol.CodeVA:
		r.value, r.nearMillis = from.Value, uint8(min(from.NearFor, shard.NearLength).Milliseconds())
	case from.Code == protocol.CodeValue:
		r.code, r.value, r.ttl = protocol.CodeVA, from.Value, -1
	case from.Code == protocol.CodeLValue && from.Token != protocol.HotMiss:
		r.code, r.length = protocol.CodeLE, defaultLease
	case from.Code == protocol.CodeMV:
		r.text, r.version = string(from.Addr), from.MapVer
	case from.Code.Failed():
		r.text = string(from.Text)
	}
}

// plainHit reports whether the reply is a value that is neither stale nor a negative entry.
func (r *reply) plainHit() bool {
	return r.code == protocol.CodeVA && !r.x && !isNegative(r.value, r.flags)
}

// err returns the error of an error line, or nil.
func (r *reply) err() error {
	switch r.code {
	case protocol.CodeServerError:
		return &ServerError{Message: r.text}
	case protocol.CodeClientError:
		return &RequestError{Message: r.text}
	case protocol.CodeError:
		return &RequestError{Message: "the server does not know the command: it is not leasecached, or an older version"}
	}
	return nil
}

// unexpected returns the error for a reply that does not fit its request. What the
// server did is unknown.
func unexpected(c *conn, rep *reply) error {
	if err := rep.err(); err != nil {
		return err
	}
	return &TransportError{Addr: c.addr, Sent: true, Err: fmt.Errorf("%w: unexpected reply %s", errGarbage, rep.code)}
}

// opaque is the number of a request, which its reply repeats.
type opaque uint64

func (o opaque) append(dst []byte) []byte { return strconv.AppendUint(dst, uint64(o), 36) }

func (o opaque) is(text []byte) bool {
	var room [16]byte
	return bytes.Equal(o.append(room[:0]), text)
}

// replyReader splits a stream into replies. Its buffer grows with the bytes that have
// arrived, never with the length that a line announces.
type replyReader struct {
	parser     protocol.ReplyParser
	buf        []byte
	start, end int // the bytes that were read and not yet parsed
}

const (
	readBuffer   = 64 << 10
	keepBuffer   = 1 << 20 // a larger buffer is not reused
	maxArrived   = 64
	minReadSpace = 4 << 10
)

func newReplyReader(maxValue int) *replyReader {
	r := &replyReader{buf: make([]byte, readBuffer)}
	r.parser.MaxValue = maxValue
	return r
}

// buffered reports whether unparsed bytes have already arrived.
func (r *replyReader) buffered() bool { return r.end > r.start }

// next appends the replies that have arrived, up to maxArrived. They are valid until fill is called.
func (r *replyReader) next(dst []arrival) ([]arrival, error) {
	for r.buffered() && len(dst) < maxArrived {
		if len(dst) > 0 && protocol.BeginsWithHit(r.buf[r.start:r.end]) {
			break // receiveHits is faster
		}
		n, st := r.parser.Next(r.buf[r.start:r.end])
		if st == protocol.Bad && len(dst) == 0 {
			return nil, fmt.Errorf("%w: %w", errGarbage, explained(r.parser.Err()))
		}
		if st != protocol.Ready {
			break // after Bad, the parser returns Bad again
		}
		r.start += n
		rep := r.parser.Reply()
		dst = append(dst, arrival{})
		a := &dst[len(dst)-1]
		a.set(rep)
		a.opaque, a.key = rep.Opaque, rep.Key
	}
	return dst, nil
}

// fill reads more bytes. After a temporary error of the stream, such as a deadline, it may be called
// again.
func (r *replyReader) fill(src io.Reader) error {
	r.makeSpace()
	n, err := src.Read(r.buf[r.end:])
	r.end += n
	if n > 0 {
		return nil
	}
	if err == io.EOF && r.buffered() {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (r *replyReader) makeSpace() {
	have := r.end - r.start
	if have == 0 {
		r.start, r.end = 0, 0
		if len(r.buf) > keepBuffer {
			r.buf = make([]byte, readBuffer)
		}
		return
	}
	if len(r.buf)-r.end >= minReadSpace {
		return
	}
	to := r.buf
	if have > len(r.buf)/2 {
		to = make([]byte, 2*len(r.buf))
	}
	copy(to, r.buf[r.start:r.end])
	r.buf, r.start, r.end = to, 0, have
}

// explained adds the likely reason if the server is a web server.
func explained(err error) error {
	if err != nil && strings.Contains(err.Error(), "HTTP/") {
		return fmt.Errorf("%w: this is a web server, perhaps leasecached's admin port; use the address of --listen", err)
	}
	return err
}
