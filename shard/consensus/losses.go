package consensus

import (
	"sync"
	"time"

	"github.com/leasecache/leasecache/shard/control"
)

// losses counts the shards whose durable values were lost.
type losses struct {
	mu sync.Mutex
	control.Losses
}

// oneIncident is the time within which losses count as one.
const oneIncident = 2 * control.SilentWait

// noteLoss records that some shards have lost their durable values. at is the time of the log entry that says so. If a start applies
// an old entry again, its loss is shown as the last one, but is not logged or counted again.
func (n *Node) noteLoss(shards int, at time.Time) {
	l := &n.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	if at.Sub(l.LastAt) > oneIncident {
		l.LastShards = 0
	}
	l.LastAt = at
	l.LastShards = min(l.LastShards+shards, int(n.id.Shards))
	if at.After(n.locked) {
		l.Shards += shards
		n.cfg.Logger.Error("durable values are lost: no node that had them is left with its disk", "shards", shards)
	}
}

func (l *losses) get() control.Losses {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Losses
}
