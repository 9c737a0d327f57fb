package claims

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
)

// nextReply is what readers wait for. They share one clock, so that only the first ones wait for a node that hangs.
type nextReply struct {
	arrived    chan struct{}
	ended      chan struct{} // closed by release
	end, watch sync.Once
	overdue    atomic.Bool
}

func newNextReply() *nextReply {
	return &nextReply{arrived: make(chan struct{}), ended: make(chan struct{})}
}

// maxStretch is how many times the delays of this process can prolong the wait for a reply.
const maxStretch = 12

// arrivedOrOverdue counts from its first call.
func (n *nextReply) arrivedOrOverdue(limit time.Duration) <-chan struct{} {
	n.watch.Do(func() {
		atLast := time.AfterFunc(maxStretch*limit, func() { n.release(true) })
		go func() {
			defer atLast.Stop()
			n.release(nap.Outwait(n.arrived, limit))
		}()
	})
	return n.ended
}

func (n *nextReply) arrive() {
	close(n.arrived)
	n.release(false)
}

func (n *nextReply) release(overdue bool) {
	n.end.Do(func() {
		n.overdue.Store(overdue)
		close(n.ended)
	})
}
