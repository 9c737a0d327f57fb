package fencing

import (
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/protocol"
)

// cures has what to do for each reason of a refusal.
var cures = map[byte]string{
	protocol.RefusedRight:    "give the client's user the right fence, or run `leasectl fence watch`",
	protocol.RefusedFormer:   "programs reach two primaries: stop the old one",
	protocol.RefusedUnsteady: "the sign keeps changing: let all programs reach one primary, or set Options.IgnoreFailovers",
}

// usualRefusals is how long an ordinary failover may cause refusals of a former sign: until this client has found the new one, or
// until the shards take that of a server which has returned.
const usualRefusals = 10 * time.Second

// refusals decides which of them are logged.
type refusals struct {
	log loglimit.Limiter

	mu    sync.Mutex
	sign  uint64    // that was last refused as a former one
	since time.Time // its first refusal
}

// SignRefused counts a read whose sign a node has not taken, and logs the fix once a minute.
func (f *Fences) SignRefused(reason byte) {
	cause, now := warning.RefusedSign, time.Now()
	_ = f.config.Warnings.Count(cause, "", nil) // each failover causes some, so even a strict client goes on
	if reason == protocol.RefusedFormer && f.refusals.isRecent(f.history.sign.Load(), now) {
		return
	}
	if omitted, ok := f.refusals.log.Allow(now); ok {
		f.config.Warnings.Logger().Warn("leasecache: "+cause.Message, "cause", cause.Name, "cure", cures[reason], omitted)
	}
}

// isRecent notes the refusal of a former sign, and reports whether the first one was within usualRefusals.
func (r *refusals) isRecent(sign uint64, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sign != sign {
		r.sign = sign
		r.since = now
	}
	return now.Sub(r.since) < usualRefusals
}
