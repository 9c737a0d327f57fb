package conn

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// DefaultLease is the length of a lease for which the request has named none.
const DefaultLease = 10 * time.Second

// Reply is what the client needs of a protocol.Reply.
type Reply struct {
	Code       protocol.Code
	Value      []byte // VA
	Text       string // error lines; the address of MV
	Flags      uint32
	Version    uint64 // of the value, or of the shard map in MV
	TTL        int64  // seconds, -1 for no limit
	Token      uint64
	Length     time.Duration // e
	Identity   uint64        // i; 0 if there is none
	HoldMillis uint16        // H
	NearMillis uint32        // N
	Won        bool          // W
	X          bool          // X
	Leased     bool          // Z
	Doubt      bool          // D
	Reason     byte          // NS, and QU for a refused sign
}

// RefusesSign reports whether a node has not taken the sign of a read. Reason then says why.
func (r *Reply) RefusesSign() bool { return r.Code == protocol.CodeQU && r.Reason != 0 }

// set copies the fields that the client needs of a reply, but does not copy the bytes of its value. The replies to lease-get become
// those to lg with the same meaning; only a miss without a lease remains an LVALUE.
func (r *Reply) set(from *protocol.Reply) {
	r.Code, r.Flags, r.Version, r.TTL, r.Token, r.Length = from.Code, from.ClientFlags, from.Version, from.TTL, from.Token, from.For
	r.Won, r.X, r.Leased, r.Doubt, r.Reason = from.Won, from.X, from.Leased, from.Doubt, from.Reason
	r.Identity, r.HoldMillis = from.Identity, uint16(min(from.Hold/time.Millisecond, math.MaxUint16))
	r.NearMillis = uint32(min(from.NearFor/time.Millisecond, math.MaxUint32))
	switch {
	case from.Code == protocol.CodeVA:
		r.Value = from.Value
	case from.Code == protocol.CodeValue:
		r.Code, r.Value, r.TTL = protocol.CodeVA, from.Value, -1
	case from.Code == protocol.CodeLValue && from.Token != protocol.HotMiss:
		r.Code, r.Length = protocol.CodeLE, DefaultLease
	case from.Code == protocol.CodeMV:
		r.Text, r.Version = string(from.Addr), from.MapVer
	case from.Code.Failed():
		r.Text = string(from.Text)
	}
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
			return nil, fmt.Errorf("%w: %w", ErrGarbage, explained(r.parser.Err()))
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
