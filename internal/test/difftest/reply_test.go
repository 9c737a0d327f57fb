package difftest

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// unit is one reply line, and the data block that it announces if that block is complete. Otherwise, what
// follows the line is read as lines.
type unit struct {
	line    string // without its \r\n
	data    string
	hasData bool
	torn    bool // the reply ends within this line
}

func (u unit) String() string {
	if u.hasData {
		return u.line + "\r\n" + u.data
	}
	return u.line
}

// units splits a reply.
func units(reply []byte) []unit {
	var out []unit
	for len(reply) > 0 {
		line, rest, whole := bytes.Cut(reply, []byte("\r\n"))
		u := unit{line: string(line), torn: !whole}
		if n, ok := announced(u.line); ok && len(rest) >= n+2 && rest[n] == '\r' && rest[n+1] == '\n' {
			u.data, u.hasData = string(rest[:n]), true
			rest = rest[n+2:]
		}
		out, reply = append(out, u), rest
	}
	return out
}

// announced returns the length of the data block that a reply line announces.
func announced(line string) (int, bool) {
	w := strings.Split(line, " ")
	length := ""
	if w[0] == "VALUE" && (len(w) == 4 || len(w) == 5) {
		length = w[3]
	} else if w[0] == "VA" && len(w) > 1 {
		length = w[1]
	}
	n, err := strconv.Atoi(length)
	return n, err == nil && n >= 0
}

// word is a word of a reply line.
type word struct {
	kind wordKind
	head string // what stands before the number
	n    uint64 // version, or time as an int64
}

type wordKind int

const (
	text    wordKind = iota // compared byte by byte; all of it is head
	version                 // compared by its meaning
	seconds                 // compared with a tolerance
)

// words splits a reply line.
func words(line string) []word {
	fields := strings.Split(line, " ")
	out := make([]word, len(fields))
	for i, f := range fields {
		heads := map[string]wordKind{}
		switch fields[0] {
		case "VALUE":
			if i == 4 && len(fields) == 5 {
				heads[""] = version
			}
		case "HD", "VA", "EN", "NF", "NS", "EX":
			if i > 0 {
				heads = map[string]wordKind{"c": version, "t": seconds, "l": seconds}
			}
		case "ME":
			heads = map[string]wordKind{"cas=": version, "exp=": seconds, "la=": seconds}
		}
		out[i] = word{head: f}
		for head, kind := range heads {
			number, ok := strings.CutPrefix(f, head)
			if !ok {
				continue
			}
			if n, err := strconv.ParseUint(number, 10, 64); err == nil {
				out[i] = word{kind, head, n}
			} else if n, err := strconv.ParseInt(number, 10, 64); err == nil && kind == seconds {
				out[i] = word{kind, head, uint64(n)}
			}
		}
	}
	return out
}

// versions pairs the versions of a key on the two servers: a pair that was seen once stays a pair. Versions of
// different keys are not compared, as leasecached counts in each shard.
type versions struct {
	anyAge bool // ages are not compared: memcached updates the time of a read only now and then
	pairs  map[keyVersion]uint64
}

// keyVersion is a version that one of the servers showed for a key.
type keyVersion struct {
	ours bool
	key  int
	n    uint64
}

// noKey is the key of a version if the key is unknown.
const noKey = -1

func (v *versions) pair(key int, ref, ours uint64) error {
	if ref == 0 || ours == 0 {
		if ref != ours {
			return fmt.Errorf("only one shows a version: %d and %d", ref, ours)
		}
		return nil
	}
	if key == noKey {
		return nil
	}
	r, o := keyVersion{false, key, ref}, keyVersion{true, key, ours}
	if known, ok := v.pairs[r]; ok && known != ours {
		return fmt.Errorf("the reference repeats a version, for which the other showed %d and now shows %d", known, ours)
	}
	if known, ok := v.pairs[o]; ok && known != ref {
		return fmt.Errorf("version %d is repeated, and the reference shows another version than before", ours)
	}
	v.pairs[r], v.pairs[o] = ours, ref
	return nil
}

// compare finds the first unit that differs, and describes the difference; -1 if there is none.
// keyOf returns the key whose version a line shows.
func compare(ref, ours []unit, v *versions, keyOf func(line string) int) (at int, difference error) {
	for i := range max(len(ref), len(ours)) {
		if i >= len(ref) {
			return i, fmt.Errorf("one more than the reference: %s", short(ours[i].String()))
		}
		if i >= len(ours) {
			return i, fmt.Errorf("missing: %s", short(ref[i].String()))
		}
		if err := compareUnit(ref[i], ours[i], v, keyOf(ref[i].line)); err != nil {
			return i, err
		}
	}
	return -1, nil
}

func compareUnit(ref, ours unit, v *versions, key int) error {
	if ref.torn != ours.torn || ref.hasData != ours.hasData || ref.data != ours.data {
		return errors.New("the data or the end differs")
	}
	rs, os := words(ref.line), words(ours.line)
	if len(rs) != len(os) {
		return errors.New("the lines differ")
	}
	for i, r := range rs {
		o := os[i]
		if r.kind != o.kind || r.head != o.head {
			return errors.New("the lines differ")
		}
		switch r.kind {
		case version:
			if err := v.pair(key, r.n, o.n); err != nil {
				return err
			}
		case seconds:
			// -1 means never, which is no time.
			a, b := int64(r.n), int64(o.n)
			if age := r.head == "l" || r.head == "la="; a != b && !(v.anyAge && age) && (a == -1 || b == -1 || max(a-b, b-a) > tolerance(a)) {
				return fmt.Errorf("%s%d and %s%d are too far apart", r.head, a, o.head, b)
			}
		}
	}
	return nil
}

// tolerance returns by how many seconds a time may differ from that of the reference. More than 30 days are left only
// until a fixed date, and then the error of memcached's clock adds to its tick.
func tolerance(ref int64) int64 {
	if max(ref, -ref) > 30*24*3600 { // 1.6.18 inverts the sign in the reply to me
		return 3
	}
	return 1
}

// short quotes text for people.
func short(s string) string {
	if len(s) > 200 {
		return fmt.Sprintf("%q… (%d bytes)", s[:150], len(s))
	}
	return fmt.Sprintf("%q", s)
}
