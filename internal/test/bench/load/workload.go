package load

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Dialect is the protocol, and its command for reads.
type Dialect uint8

const (
	Classic Dialect = iota // get, set
	Meta                   // mg
	Lease                  // lg
	RESP                   // Redis: GET, MGET, SET
)

func (d Dialect) String() string { return [...]string{"get", "mg", "lg", "RESP"}[d] }

// Path is the part of a leased value's life that a workload plays for each key. The Dialect Lease sends the commands of the Go
// client, and Meta the nearest ones of memcached.
type Path uint8

const (
	noPath          Path = iota
	Hit                  // a read that would get a lease after a miss
	Cycle                // an invalidation, the miss with its lease, and the fill
	CycleWithIntent      // the writer opens and commits an intent, for which memcached has only its invalidation
)

// Workload describes the requests of a generator.
type Workload struct {
	Dialect Dialect
	Path    Path    // unless it is zero, it takes the place of gets and sets
	Conns   int     // connections, each with one batch under way
	Depth   int     // requests sent together; 0 is 1
	Multi   int     // keys of one get; 0 is 1
	Sets    float64 // share of requests that are sets, 0 to 1
	Keys    uint32  // how many; they are numbered from First on
	First   uint32
	Among   []uint32 // unless it is nil, those numbers are places in this list of keys
	InTurn  bool     // choose the keys in order, not at random
	Size    uint32   // of every value
	Seed    uint64
	TLS     *tls.Config // for the connections of a Generator; nil is none

	// A Generator never leaves its core, unless one of these is set.
	Sleeps bool          // it sleeps until a reply arrives or a request is due, and then runs before other processes
	Step   time.Duration // it sleeps so long between two rounds, whatever happens; that delay counts as latency

	MayMiss bool // the server may have evicted values
	Lenient bool // the server may reject a set because it has no room
	// Generation of the values that are set. Reads of a workload that sets
	// accept the generation before it, too.
	Generation uint32
}

func (w *Workload) check() error {
	w.Depth, w.Multi = max(w.Depth, 1), max(w.Multi, 1)
	one := w.Dialect == Meta || w.Dialect == Lease
	switch {
	case w.Conns < 1 || w.Keys < 1:
		return errors.New("a workload needs a connection and a key")
	case w.Size > MaxValue:
		return fmt.Errorf("values of %d bytes: the limit is %d", w.Size, MaxValue)
	case one && (w.Sets > 0 || w.Multi > 1):
		return fmt.Errorf("%v reads one key at a time and does not set", w.Dialect)
	case w.Path != noPath && (!one || w.Conns > batchConns || int(w.Keys) < w.Conns*w.Depth):
		return fmt.Errorf("a path needs lg or mg, at most %d connections, and a key for each request under way", batchConns)
	case w.Sets > 0 && w.Multi > 1:
		return errors.New("sets and gets of several keys do not mix")
	}
	return nil
}

// batchConns is the number of connections that a generator serves together.
const batchConns = 64

// KeyLen is the length of every key.
const KeyLen = 16

// AppendKey appends the name of key n: 16 bytes, n in decimal.
func AppendKey(dst []byte, n uint32) []byte {
	dst = append(dst, "key:000000000000"...)
	for i := len(dst) - 1; n > 0; i-- {
		dst[i] = byte('0' + n%10)
		n /= 10
	}
	return dst
}

const (
	patternLen = 1 << 20
	// MaxValue is the size of the largest value.
	MaxValue = 1 << 20
)

// pattern is random so that no server can guess values, and the same in every process.
var pattern = func() []byte {
	b := make([]byte, patternLen+MaxValue)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}()

// Value returns the value that key n has in a generation. Other keys and other generations
// have other values. The caller must not change it.
func Value(n, generation, size uint32) []byte {
	// The finalizer of SplitMix64: close inputs give distant outputs.
	x := uint64(n)<<32 | uint64(generation) + 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	at := (x ^ x>>31) % patternLen
	return pattern[at : at+uint64(size)]
}
