package consensus

import (
	"sync"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// renewalTimes has the time when this node last saw each session renewed in the log. It is for
// people only: the Holder and the Grantor decide which node may serve.
type renewalTimes struct {
	mu sync.Mutex
	of map[shard.Session]renewalTime
}

type renewalTime struct {
	seq uint64
	at  time.Time // zero: unknown, as the session is older than this process
}

// update records when each session was last renewed. Call it several times a second.
func (p *renewalTimes) update(st *control.State, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := p.of == nil
	if first {
		p.of = make(map[shard.Session]renewalTime)
	}
	for id, s := range st.Sessions {
		switch b, ok := p.of[id]; {
		case !ok && first:
			p.of[id] = renewalTime{seq: s.Seq}
		case !ok, b.seq != s.Seq, len(st.Members) == 1: // the only member needs no renewals
			p.of[id] = renewalTime{s.Seq, now}
		}
	}
	for id := range p.of {
		if _, ok := st.Sessions[id]; !ok {
			delete(p.of, id)
		}
	}
}

// since returns how long ago that was, or -1.
func (p *renewalTimes) since(s shard.Session, now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if b := p.of[s]; !b.at.IsZero() {
		return now.Sub(b.at)
	}
	return -1
}
