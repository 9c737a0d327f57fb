package transport

import (
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/server/reply"
)

// progress shows other threads whether a client keeps memory without using it.
type progress struct {
	awaited atomic.Bool  // the connection has counted memory, and waits for its client
	read    atomic.Int64 // bytes that arrived in that state
	stalled atomic.Bool  // closeStalled has ended it

	// These are guarded by the transport's lock.
	mark, markedAt int64
}

func (p *progress) await(on bool) {
	if p.awaited.Load() != on {
		p.awaited.Store(on)
	}
}

func (p *progress) add(bytes int) {
	if p.awaited.Load() {
		p.read.Add(int64(bytes))
	}
}

const (
	leastProgress = 64 << 10 // within reply.Patience
	lookEvery     = int64(250 * time.Millisecond)
)

// closeStalled closes the connections that keep memory, but hardly send or read. It runs while other connections wait for memory.
func (t *Transport) closeStalled() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.host.Now()
	if now-t.looked < lookEvery {
		return
	}
	anew := now-t.looked > 4*lookEvery
	t.looked = now
	for c := range t.conns {
		p, q := &c.common().progress, c.common().replies
		if q == nil || !p.awaited.Load() && q.BehindParked() <= reply.LargeReply {
			p.markedAt = 0
			continue
		}
		at := p.read.Load() + q.Written.Load() - int64(q.Backlog())
		switch {
		case anew || p.markedAt == 0 || max(at-p.mark, p.mark-at) >= leastProgress:
			p.mark, p.markedAt = at, now
		case now-p.markedAt >= int64(reply.Patience):
			p.stalled.Store(true)
			c.kill()
		}
	}
}
