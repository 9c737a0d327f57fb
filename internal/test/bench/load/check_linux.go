package load

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// ErrRubbish means that a server sent a reply that does not fit the request.
var ErrRubbish = errors.New("wrong reply")

// ErrServer is the ErrRubbish of a server that replied with SERVER_ERROR.
var ErrServer = fmt.Errorf("%w", ErrRubbish)

// maxLine bounds the lines of replies, and so what a checker may leave.
const maxLine = 128

// step is one part of the expected replies: a value, or a line without one.
type step struct {
	kind                  kind
	generation, key, size uint32
}

type kind uint8

const (
	classicValue kind = iota
	classicEnd
	metaValue
	respValue
	respArray
	stored
	respOK

	// The replies to the stages of a Path.
	flaggedValue
	acknowledged
	intentOpened
	leaseGranted
	vivified
	fillStored
)

// kinds describes the line that a step begins with, or consists of.
var kinds = [...]struct {
	line    string
	size    bool     // the size follows it
	value   bool     // and then the value
	misses  []string // lines that begin so mean that the server has no value
	refusal string   // and so, that it has no room
	lines   bool     // not the last reply for one key
	flags   bool     // any flags end the line
	token   string   // among which this one has a token
}{
	classicValue: {line: "VALUE ", size: true, value: true}, // left out on a miss
	classicEnd:   {line: "END\r\n", lines: true},
	// Outside a Path, all replies to lg without a value count as misses.
	metaValue: {line: "VA ", size: true, value: true, misses: []string{"EN\r\n", "LE ", "WT ", "QU"}},
	respValue: {line: "$", size: true, value: true, misses: []string{"$-1\r\n"}},
	respArray: {line: "*", size: true, lines: true},
	stored:    {line: "STORED\r\n", refusal: "SERVER_ERROR out of memory"},
	respOK:    {line: "+OK\r\n", refusal: "-OOM"},

	flaggedValue: {line: "VA ", size: true, value: true, flags: true},
	acknowledged: {line: "HD", flags: true, lines: true},
	intentOpened: {line: "HD", flags: true, token: " L", lines: true},
	leaseGranted: {line: "LE", flags: true, token: " L", lines: true},
	vivified:     {line: "VA ", size: true, value: true, flags: true, token: " c", lines: true},
	fillStored:   {line: "HD", flags: true},
}

// appendGet appends a request for keys, and the steps of its reply.
func appendGet(out []byte, steps []step, d Dialect, keys []uint32, generation, size uint32) ([]byte, []step) {
	switch d {
	case Classic:
		out = append(out, "get"...)
		for _, k := range keys {
			out = AppendKey(append(out, ' '), k)
			steps = append(steps, step{classicValue, generation, k, size})
		}
		return append(out, "\r\n"...), append(steps, step{kind: classicEnd})
	case Meta, Lease:
		out = AppendKey(append(append(out, d.String()...), ' '), keys[0])
		return append(out, " v\r\n"...), append(steps, step{metaValue, generation, keys[0], size})
	}
	if len(keys) == 1 {
		out = append(out, "*2\r\n$3\r\nGET\r\n"...)
	} else {
		out = strconv.AppendInt(append(out, '*'), int64(len(keys))+1, 10)
		out = append(out, "\r\n$4\r\nMGET\r\n"...)
		steps = append(steps, step{kind: respArray, size: uint32(len(keys))})
	}
	for _, k := range keys {
		out = append(AppendKey(append(out, "$16\r\n"...), k), "\r\n"...)
		steps = append(steps, step{respValue, generation, k, size})
	}
	return out, steps
}

// appendSet appends a request that stores a key's value, and the step of its reply.
func appendSet(out []byte, steps []step, d Dialect, key, generation, size uint32) ([]byte, []step) {
	reply, command, middle := stored, "set ", " 0 0 "
	if d == RESP {
		reply, command, middle = respOK, "*3\r\n$3\r\nSET\r\n$16\r\n", "\r\n$"
	}
	out = append(AppendKey(append(out, command...), key), middle...)
	out = append(strconv.AppendInt(out, int64(size), 10), "\r\n"...)
	out = append(out, Value(key, generation, size)...)
	return append(out, "\r\n"...), append(steps, step{reply, generation, key, size})
}

// checker compares the replies of one connection, byte by byte, with the steps that its
// requests appended.
type checker struct {
	steps []step
	at    int // the next step
	value int // bytes of its value that were seen; -1 before the value

	older   bool // accept values of the generation before, too
	lenient bool // accept that there is no room for a set
	keep    bool // record missed

	*Counts
	missed []step
	tokens []uint64 // of the replies that have one

	scratch [maxLine]byte
}

func (c *checker) begin() { c.steps, c.at, c.value = c.steps[:0], 0, -1 }

func (c *checker) finished() bool { return c.at == len(c.steps) }

// consume checks as much of in as it can. The rest is the start of a line or of a value,
// less than maxLine bytes, which the caller passes again with more behind it.
func (c *checker) consume(in []byte) (used int, err error) {
	for !c.finished() {
		check := c.body
		if c.value < 0 {
			check = c.line
		}
		n, complete, err := check(&c.steps[c.at], in[used:])
		used += n
		if err != nil || !complete {
			return used, err
		}
	}
	if used < len(in) {
		return used, fmt.Errorf("%w: %q, without a request for it", ErrRubbish, start(in[used:]))
	}
	return used, nil
}

// line checks the line that a step begins with, or consists of.
func (c *checker) line(s *step, in []byte) (n int, complete bool, err error) {
	want, k := c.expected(s), &kinds[s.kind]
	if bytes.HasPrefix(in, want) {
		n = len(want)
		if k.flags {
			n, err = c.flags(in, k.token)
			if n == 0 {
				return 0, false, err
			}
		}
		if k.value {
			c.value = 0
		} else {
			c.next(s)
		}
		return n, true, nil
	}
	if len(in) < len(want) && bytes.HasPrefix(want, in) {
		return 0, false, nil
	}
	if s.kind == classicValue && (in[0] == 'E' || in[0] == 'V') {
		// The line of another key, or END: this key was left out. If no other step
		// expects the line, the step for END rejects it.
		c.miss(s)
		return 0, true, nil
	}
	end := bytes.IndexByte(in, '\n') + 1
	begins := func(with string) bool { return bytes.HasPrefix(in[:end], []byte(with)) }
	switch {
	case end == 0 && len(in) < maxLine:
		return 0, false, nil
	case end > 0 && c.lenient && k.refusal != "" && begins(k.refusal):
		c.Refused++
		c.next(s)
	case end > 0 && slices.ContainsFunc(k.misses, begins):
		c.miss(s)
	case begins("SERVER_ERROR "):
		return 0, false, fmt.Errorf("%w: %q instead of %q", ErrServer, start(in), want)
	default:
		return 0, false, fmt.Errorf("%w: %q instead of %q", ErrRubbish, start(in), want)
	}
	return end, true, nil
}

// flags returns the length of a line with flags, or 0 if it is not complete. It keeps the number after the flag token, unless that is empty.
func (c *checker) flags(in []byte, token string) (n int, err error) {
	n = bytes.IndexByte(in, '\n') + 1
	if n == 0 && len(in) >= maxLine {
		return 0, fmt.Errorf("%w: %q has no end", ErrRubbish, start(in))
	}
	if n == 0 || token == "" {
		return n, nil
	}
	_, digits, _ := bytes.Cut(in[:n], []byte(token))
	number, err := strconv.ParseUint(string(digits[:max(0, bytes.IndexAny(digits, " \r"))]), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: %q has no token", ErrRubbish, in[:n])
	}
	c.tokens = append(c.tokens, number)
	return n, nil
}

func (c *checker) expected(s *step) []byte {
	k := &kinds[s.kind]
	b := append(c.scratch[:0], k.line...)
	if s.kind == classicValue {
		b = append(AppendKey(b, s.key), " 0 "...)
	}
	if k.size {
		b = strconv.AppendUint(b, uint64(s.size), 10)
	}
	if k.flags {
		return append(b, ' ')
	}
	if k.size {
		b = append(b, "\r\n"...)
	}
	return b
}

// body checks what has arrived of a value, and the line end behind it.
func (c *checker) body(s *step, in []byte) (n int, complete bool, err error) {
	want := Value(s.key, s.generation, s.size)
	if c.value == 0 {
		// Enough to distinguish two generations.
		if len(in) < min(8, len(want)) {
			return 0, false, nil
		}
		if c.older && s.generation > 0 && !bytes.HasPrefix(in, want[:min(8, len(want))]) {
			s.generation--
			want = Value(s.key, s.generation, s.size)
		}
	}
	want = want[c.value:]
	n = min(len(want), len(in))
	if !bytes.Equal(in[:n], want[:n]) {
		return n, false, fmt.Errorf("%w: the value of %s is not the stored one", ErrRubbish, AppendKey(nil, s.key))
	}
	c.value += n
	if n < len(want) || len(in) < n+2 {
		return n, false, nil
	}
	if in[n] != '\r' || in[n+1] != '\n' {
		return n, false, fmt.Errorf("%w: %q behind the value of %s", ErrRubbish, start(in[n:]), AppendKey(nil, s.key))
	}
	c.next(s)
	return n + 2, true, nil
}

func (c *checker) next(s *step) {
	if !kinds[s.kind].lines {
		c.Keys++
	}
	c.at++
	c.value = -1
}

func (c *checker) miss(s *step) {
	c.Misses++
	if c.keep {
		c.missed = append(c.missed, *s)
	}
	c.next(s)
}

// start is the start of what a server sent, for a message.
func start(in []byte) []byte { return in[:min(len(in), 40)] }
