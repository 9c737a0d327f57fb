package route

import "time"

const (
	firstPause = 5 * time.Millisecond
	maxPause   = 40 * time.Millisecond
	maxTries   = 20

	// maxLookup limits the wait for a newer map if the owner of a shard is lost.
	//
	// If a shard moves, the newer map arrives after about 20 ms. Until then the old owner and the
	// new one both reject requests, and retries help. If the owner has gone, the newer map arrives
	// when its session expires, which takes seconds. A client would wait that long with all its
	// requests. So the wait covers only a clean stop, between the last move and the map with its
	// result:
	//
	//	1 n2 stops: its last shard moves to n3. 2 n2 closes its port. 3 n1, whose map is from
	//	before 1, calls n2 and is refused. 4 The map of 1 arrives at n1.
	maxLookup = 100 * time.Millisecond
)

// Retry decides when a request is sent again that no owner has executed. The pauses double from 5 to 40 ms. The zero value gives up
// after 20 attempts, which take about 0.7 s.
type Retry struct {
	Persistent bool // go on until the deadline, because the request is a change or concerns many shards
	Patient    bool // go on until the deadline even if the owner is lost, because the key is durable
	Hurried    bool // do not wait for a lost owner, because an earlier request of the client has done so in vain
	AtOnce     bool // the first retry needs no pause, because it goes to another node or over a new connection

	tries  int
	lookup time.Duration // the pauses for a lost owner
}

// Next returns the pause after a failed attempt, or false to give up. left is the time until the request's deadline. ownerLost says
// that retries will fail until a session expires.
func (r *Retry) Next(left time.Duration, ownerLost bool) (time.Duration, bool) {
	pause := min(firstPause<<min(r.tries, maxTries), maxPause)
	r.tries++
	if r.tries == 1 && r.AtOnce {
		pause = 0
	}
	if r.Patient {
		return pause, pause < left
	}
	if ownerLost {
		if r.LookupOver() {
			return 0, false
		}
		pause = min(pause, maxLookup-r.lookup)
		r.lookup += pause
	}
	return pause, pause < left && (r.Persistent || r.tries < maxTries)
}

// LookupOver reports whether the request will wait no longer for a lost owner.
func (r *Retry) LookupOver() bool { return r.Hurried || r.lookup >= maxLookup }
