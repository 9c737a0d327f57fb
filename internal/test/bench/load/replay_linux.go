package load

import (
	"fmt"
	"iter"
	"net"
	"slices"
	"time"
)

// Request is one of a trace: a key, and the size of its value.
type Request struct{ Key, Size uint32 }

// Replayed is the outcome of a trace.
type Replayed struct{ Requests, Hits, Refused int }

// replayBatch requests are sent together, and then sets for their misses. That moves a set
// by less than a thousandth of any cache that is tried.
const replayBatch = 128

// Replay sends a trace as a cache-aside client does: get, and set after a miss.
// The first warm requests are sent and not counted.
func Replay(addr string, d Dialect, trace iter.Seq[Request], warm int) (Replayed, error) {
	return replay(addr, d, trace, warm, true, 0)
}

// Probe counts how many keys the server holds, and sets nothing.
func Probe(addr string, d Dialect, keys iter.Seq[Request]) (Replayed, error) {
	return replay(addr, d, keys, 0, false, 0)
}

// CheckWritten reads the latest keys that were set, to detect a server that replies STORED and
// stores nothing. One that evicts need not have all of them.
func (g *Generator) CheckWritten(addr string) error {
	if g.written == 0 {
		return nil
	}
	keys := g.wrote[:min(g.written, remembered)]
	r, err := replay(addr, g.w.Dialect, func(yield func(Request) bool) {
		for _, k := range keys {
			if !yield(Request{k, g.w.Size}) {
				return
			}
		}
	}, 0, false, g.w.Generation)
	if err == nil && (!g.w.MayMiss || r.Hits == 0) {
		err = missing(r.Requests-r.Hits, r.Requests)
	}
	if err != nil {
		return fmt.Errorf("read the keys that were set: %w", err)
	}
	return nil
}

func replay(addr string, d Dialect, trace iter.Seq[Request], warm int, fill bool, generation uint32) (out Replayed, err error) {
	nc, err := net.DialTimeout("tcp", addr, silence)
	if err != nil {
		return out, err
	}
	defer nc.Close()
	var (
		c        = &checker{Counts: &Counts{}, keep: true, lenient: true}
		requests []byte
		in       = make([]byte, 64<<10)
		n, sent  int
	)
	c.begin()
	exchange := func() error {
		if err := nc.SetDeadline(time.Now().Add(silence)); err != nil {
			return err
		}
		if _, err := nc.Write(requests); err != nil {
			return err
		}
		for have := 0; !c.finished(); {
			n, err := nc.Read(in[have:])
			if err != nil {
				return err
			}
			used, err := c.consume(in[:have+n])
			if err != nil {
				return err
			}
			have = copy(in, in[used:have+n])
		}
		requests = requests[:0]
		c.begin()
		return nil
	}
	flush := func() error {
		c.missed, c.Refused = c.missed[:0], 0
		if err := exchange(); err != nil {
			return err
		}
		missed := slices.Clone(c.missed)
		if fill && len(missed) > 0 {
			for _, s := range missed {
				requests, c.steps = appendSet(requests, c.steps, d, s.key, s.generation, s.size)
			}
			if err := exchange(); err != nil {
				return err
			}
		}
		if sent > warm {
			out.Requests += n
			out.Hits += n - len(missed)
			out.Refused += c.Refused
		}
		n = 0
		return nil
	}
	for r := range trace {
		requests, c.steps = appendGet(requests, c.steps, d, []uint32{r.Key}, generation, r.Size)
		n++
		sent++
		if n == replayBatch {
			if err := flush(); err != nil {
				return out, err
			}
		}
	}
	if n > 0 {
		err = flush()
	}
	return out, err
}
