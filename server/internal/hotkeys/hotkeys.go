// Package hotkeys finds the most requested keys in a sample of requests, with a fixed amount of memory.
//
// It is the Space-Saving algorithm: a key without a counter takes over the lowest one. The counters are divided into
// small sets by the key's hash, so that a request looks at few of them. A key with more than an eighth of its set's
// requests always has a counter. A key is reported without the count that it took over, so a rare key never looks hot.
package hotkeys

import (
	"cmp"
	"slices"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

const (
	// period is the length of a window, in nanoseconds. Rates are those of the current window and the one before.
	period = int64(10 * time.Second)

	ways     = 8
	setBytes = ways * (protocol.MaxKey + 80)

	// MaxBytes is the most memory that a Sketch uses.
	MaxBytes = 2 * 32 * setBytes

	// minSamples hides keys that got into the sample by chance.
	minSamples = 3
)

// Sketch counts requests by key. The caller serializes all calls.
type Sketch struct {
	current, previous window
}

type window struct {
	begun    int64
	requests int64
	sets     []set
}

type set struct {
	hashes   [ways]uint64
	ranks    [ways]int64 // requests, with those of the counter's former keys
	counters [ways]counter
}

type counter struct {
	key                       []byte
	requests, writes, samples int64
}

// New returns a Sketch within so many bytes, or the smallest one. Times are monotonic nanoseconds.
func New(bytes, now int64) *Sketch {
	sets := max(1, min(bytes, MaxBytes)/2/setBytes)
	return &Sketch{window{begun: now, sets: make([]set, sets)}, window{begun: now, sets: make([]set, sets)}}
}

// advance begins a new window if it is time.
func (s *Sketch) advance(now int64) {
	periods := (now - s.current.begun) / period
	if periods <= 0 {
		return
	}
	s.current, s.previous = s.previous, s.current
	s.current.reset(s.previous.begun + periods*period)
	if periods > 1 {
		s.previous.reset(s.current.begun - period)
	}
}

func (w *window) reset(begun int64) {
	w.begun, w.requests = begun, 0
	clear(w.sets)
}

// Add counts a sample that stands for weight requests.
func (s *Sketch) Add(now int64, hash uint64, key []byte, write bool, weight int64) {
	s.advance(now)
	w := &s.current
	w.requests += weight
	in := &w.sets[(hash>>32)*uint64(len(w.sets))>>32] // the low half decides which node has the key
	i := slices.Index(in.hashes[:], hash)
	if i < 0 {
		i = slices.Index(in.ranks[:], slices.Min(in.ranks[:]))
		room := in.counters[i].key[:0]
		if cap(room) < len(key) {
			room = nil // append would double it
		}
		in.hashes[i], in.counters[i] = hash, counter{key: append(room, key...)}
	}
	in.ranks[i] += weight
	c := &in.counters[i]
	c.requests += weight
	c.samples++
	if write {
		c.writes += weight
	}
}

// Key is a key with its requests per second.
type Key struct {
	Key              string
	Requests, Writes float64
}

// Top returns the keys, the hottest first, and the requests per second for all keys.
func (s *Sketch) Top(now int64) (keys []Key, all float64) {
	s.advance(now)
	sums := map[string]counter{}
	for _, sets := range [][]set{s.previous.sets, s.current.sets} {
		for i := range sets {
			for _, c := range sets[i].counters {
				sum := sums[string(c.key)]
				sums[string(c.key)] = counter{nil, sum.requests + c.requests, sum.writes + c.writes, sum.samples + c.samples}
			}
		}
	}
	seconds := max(1, time.Duration(now-s.previous.begun).Seconds())
	for key, c := range sums {
		if c.samples >= minSamples {
			keys = append(keys, Key{key, float64(c.requests) / seconds, float64(c.writes) / seconds})
		}
	}
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Key, b.Key)) })
	return keys, float64(s.previous.requests+s.current.requests) / seconds
}
