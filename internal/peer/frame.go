package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
)

// Kind is the kind of a frame. The numbers are part of the protocol.
type Kind byte

// Kinds of requests. A reply has the kind of its request with the top bit set, or is moved or
// failed.
const (
	cancelled   Kind = iota // a call that failed before it was sent: skipped
	ping                    // checks the connection
	KindRequest             // a client's request, forwarded
	KindPropose             // an entry that the leader shall propose
	KindRenew               // a renewal or another entry for the leader, without a reply
	KindJoin                // a node asks to become a member
	KindImport              // a part of the handover of a planned move
	KindFind                // addresses of nodes, while there is no leader
	KindClaim               // a member of another cluster says that this address belongs to its cluster
	KindValues              // a batch of the values of a planned move
	KindChanges             // a batch of durable values for their backup
	kinds

	replyBit Kind = 0x80
	moved    Kind = 0xf0 // not done: another node owns the shard
	failed   Kind = 0xf1 // u8: 1 if the request may have been done; then a sentence
)

// A frame is u32 length of the rest, u8 kind, u64 id, in a request the u64 deadline, and the
// payload. A request with id 0 gets no reply.
const (
	lengthLen   = 4
	minRest     = 1 + 8
	frameHead   = lengthLen + minRest
	deadlineLen = 8
)

func (k Kind) isRequest() bool { return k < replyBit }

// forJoining reports whether a node that is in no cluster may send the kind.
func (k Kind) forJoining() bool { return k == KindJoin || k == KindClaim }

var errFrame = errors.New("damaged frame")

type frame struct {
	kind     Kind
	id       uint64
	payload  []byte // valid until the next frame is read
	deadline int64  // of a request, by the Listener's clock; 0: none
	read     uint64 // number of the read that completed it
}

func payloadLen(parts [][]byte) int {
	n := 0
	for _, p := range parts {
		n += len(p)
	}
	return n
}

func appendFrame(b []byte, k Kind, id uint64, until int64, size int, parts ...[]byte) []byte {
	head := minRest
	if k.isRequest() {
		head += deadlineLen
	}
	b = binary.BigEndian.AppendUint32(b, uint32(head+size))
	b = append(b, byte(k))
	b = binary.BigEndian.AppendUint64(b, id)
	if k.isRequest() {
		b = binary.BigEndian.AppendUint64(b, uint64(until))
	}
	for _, p := range parts {
		b = append(b, p...)
	}
	return b
}

// frameLen returns the length of a frame with its own four bytes. It rejects a wrong length
// before a buffer of that size is allocated.
func frameLen(b []byte, maxPayload int) (int, error) {
	rest := binary.BigEndian.Uint32(b)
	switch {
	case rest < minRest:
		return 0, fmt.Errorf("%w: %d bytes, at least %d", errFrame, rest, minRest)
	case uint64(rest) > uint64(minRest+deadlineLen+maxPayload):
		return 0, fmt.Errorf("%w: %d bytes, at most %d", errFrame, rest, minRest+deadlineLen+maxPayload)
	}
	return lengthLen + int(rest), nil
}

const (
	readBuffer = 64 << 10
	shrinkAt   = 256 // frames that fitted a small buffer, after one that did not
)

// What a reader does, for the watch.
const (
	phaseBusy = iota // processes a frame
	phaseIdle        // waits for a frame
	phasePart        // waits for the rest of a frame
)

// frames reads frames from a connection. Its buffer doubles only when it is full, so a false
// length does not allocate memory.
type frames struct {
	src   io.Reader
	max   int
	buf   []byte
	r, w  int
	small int // frames since one was longer than readBuffer

	phase atomic.Uint32
	reads atomic.Uint64 // that returned data
}

// ready reports whether next returns without reading: there is a whole frame, or a wrong
// length.
func (f *frames) ready() bool {
	if f.w-f.r < lengthLen {
		return false
	}
	n, err := frameLen(f.buf[f.r:], f.max)
	return err != nil || f.w-f.r >= n
}

// next returns io.EOF only between two frames.
func (f *frames) next() (frame, error) {
	for {
		if f.w-f.r >= lengthLen {
			n, err := frameLen(f.buf[f.r:], f.max)
			if err != nil {
				return frame{}, err
			}
			if f.w-f.r >= n {
				return f.take(n)
			}
		}
		if err := f.fill(); err != nil {
			if f.w > f.r {
				err = unexpectedEOF(err)
			}
			return frame{}, err
		}
	}
}

func (f *frames) take(n int) (frame, error) {
	b := f.buf[f.r : f.r+n : f.r+n]
	f.r += n
	out := frame{kind: Kind(b[4]), id: binary.BigEndian.Uint64(b[5:]), payload: b[frameHead:], read: f.reads.Load()}
	if out.kind.isRequest() {
		if len(out.payload) < deadlineLen {
			return frame{}, fmt.Errorf("%w: a request of %d bytes", errFrame, n)
		}
		out.deadline, out.payload = int64(binary.BigEndian.Uint64(out.payload)), out.payload[deadlineLen:]
	}
	if n > readBuffer {
		f.small = 0
	} else {
		f.small++
	}
	return out, nil
}

func (f *frames) fill() error {
	phase := uint32(phasePart)
	if f.r == f.w {
		phase = phaseIdle
		f.r, f.w = 0, 0
		if len(f.buf) == 0 || len(f.buf) > readBuffer && f.small > shrinkAt {
			f.buf = make([]byte, readBuffer)
		}
	}
	if f.w == len(f.buf) {
		if f.r > 0 {
			f.w = copy(f.buf, f.buf[f.r:f.w])
			f.r = 0
		} else {
			f.buf = append(f.buf, make([]byte, min(len(f.buf), frameHead+deadlineLen+f.max-len(f.buf)))...)
		}
	}
	f.phase.Store(phase)
	n, err := f.src.Read(f.buf[f.w:])
	f.phase.Store(phaseBusy)
	f.w += n
	if n > 0 {
		f.reads.Add(1)
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}
