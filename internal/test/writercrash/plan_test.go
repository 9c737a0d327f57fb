package writercrash

import (
	"bytes"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
)

// messages are what a writer sends in an update, in this order, and the text that identifies them on the wire. Between
// `lw` and `lc`, a writer is always before one of them, with all replies read, or after one, whose reply is on its way.
var messages = []struct{ name, text string }{
	{"lw", "lw "},
	{"BEGIN", "begin"},
	{"the lock and the check of the fence", "\x00stmtcache_"}, // the Bind of the only statement that pgx prepares
	{"UPDATE", "UPDATE product"},
	{"COMMIT", "commit\x00"},
	{"lc", "lc "},
}

const (
	beforeCommit = "before COMMIT"
	beforeLC     = "before lc"
)

// watched is a connection of a writer. It calls at before and after each message.
type watched struct {
	net.Conn
	at func(step string)
}

func (c watched) Write(p []byte) (int, error) {
	for _, m := range messages {
		if bytes.Contains(p, []byte(m.text)) {
			c.at("before " + m.name)
			defer c.at("after " + m.name)
			break
		}
	}
	return c.Conn.Write(p)
}

// fault kills or stops a writer at a step.
type fault struct {
	step string
	kill bool
}

// plan makes each fault happen equally often.
type plan struct {
	mu    sync.Mutex
	begun map[fault]int
	done  map[fault]int
}

func newPlan() *plan {
	p := &plan{begun: map[fault]int{}, done: map[fault]int{}}
	for _, kill := range []bool{true, false} {
		for i, m := range messages {
			if i > 0 {
				p.begun[fault{"before " + m.name, kill}] = 0
			}
			if i < len(messages)-1 {
				p.begun[fault{"after " + m.name, kill}] = 0
			}
		}
	}
	return p
}

// next returns the rarest fault, with those that were begun.
func (p *plan) next() (f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	least := slices.Min(slices.Collect(maps.Values(p.begun)))
	for g, n := range p.begun {
		if n == least {
			f = g
		}
	}
	p.begun[f]++
	return f
}

func (p *plan) happened(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done[f]++
}

// missed cancels a fault that was begun: the update ended before its step.
func (p *plan) missed(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun[f]--
}

// kinds is the number of different faults.
func (p *plan) kinds() int { return len(p.begun) }

// total is the number of faults that happened.
func (p *plan) total() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return total(p.done)
}

// rounds is how often the rarest fault happened.
func (p *plan) rounds() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.done) < len(p.begun) {
		return 0
	}
	return slices.Min(slices.Collect(maps.Values(p.done)))
}

func (p *plan) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var lines []string
	for f := range p.begun {
		if f.kill {
			lines = append(lines, fmt.Sprintf("\n\t%-30s killed %d, stopped %d", f.step, p.done[f], p.done[fault{f.step, false}]))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
