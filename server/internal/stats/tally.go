package stats

import (
	"sync/atomic"

	"github.com/leasecache/leasecache/protocol"
)

// Tally counts the commands of one connection. Successive commands with the same outcome are added to the Counters together, because
// all threads share those.
type Tally struct {
	To *Counters

	verb                 protocol.Verb
	outcome              Outcome
	n                    uint64
	values, stale, stubs uint32 // found by mg
}

// Add counts n commands.
func (t *Tally) Add(v protocol.Verb, o Outcome, n int) {
	if t.n > 0 && (t.verb != v || t.outcome != o) {
		t.Flush()
	}
	t.verb, t.outcome = v, o
	t.n += uint64(n)
}

// AddMetaFound counts what an mg has found. A stub has no value: this reader or another one loads it.
func (t *Tally) AddMetaFound(stub, stale bool) {
	switch {
	case stub:
		t.stubs++
	case stale:
		t.stale++
	default:
		t.values++
	}
}

// Flush adds the counts to the Counters. It is called before the replies leave.
func (t *Tally) Flush() {
	if t.n == 0 {
		return
	}
	t.To.commands[t.verb][t.outcome].Add(t.n)
	t.n = 0
	if t.verb == protocol.VerbMG {
		move(&t.values, &t.To.MetaFound.Values)
		move(&t.stale, &t.To.MetaFound.Stale)
		move(&t.stubs, &t.To.MetaFound.Stubs)
	}
}

func move(from *uint32, to *atomic.Uint64) {
	if *from > 0 {
		to.Add(uint64(*from))
		*from = 0
	}
}
