package admin

import (
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
	"github.com/leasecache/leasecache/shard"
)

const (
	walkEvery  = 5 * time.Second
	manyParked = 25 // are worth a walk at once, as their load may soon be over
)

// blockedKeys finds the keys whose readers get no value. Leases and intents do not record when
// they began, so it walks the lease state now and then, and notes when it first saw each token.
type blockedKeys struct {
	walked time.Duration
	seen   map[blocker]time.Duration
	worst  []api.Blocked
	more   int // keys that worst leaves out

	crowded   api.Blocked // the load with the most waiting readers
	crowdedAt time.Duration
}

type blocker struct {
	shard shard.ID
	token lease.Token
	by    string
}

// keyWalk is server.Server.Keys.
type keyWalk func(func(shard.ID, lease.KeyState) bool)

func (b *blockedKeys) update(now *sample, keys keyWalk) {
	switch {
	case now.parked+now.intents+now.doubts == 0:
		b.seen, b.worst, b.more = nil, nil, 0
	case now.at-b.walked >= walkEvery, now.parked >= max(manyParked, 2*b.crowded.Parked):
		b.walk(now.at, keys)
	}
	if now.at-b.crowdedAt > time.Minute {
		b.crowded = api.Blocked{}
	}
	if len(b.worst) > 0 && b.worst[0].Parked >= max(manyParked, b.crowded.Parked) {
		b.crowded, b.crowdedAt = b.worst[0], now.at
	}
}

func (b *blockedKeys) walk(now time.Duration, keys keyWalk) {
	var found []api.Blocked
	seen := make(map[blocker]time.Duration)
	for id, k := range keys {
		note := func(by string, token lease.Token, parked int) {
			since, again := b.seen[blocker{id, token, by}]
			if !again {
				since = now
			}
			seen[blocker{id, token, by}] = since
			if again || by == api.ByDoubt || parked >= manyParked { // the rest is normal work
				found = append(found, api.Blocked{Name: api.NameOf(k.Key), By: by, ForMS: (now - since).Milliseconds(), Parked: int64(parked)})
			}
		}
		if k.Waiting > 0 {
			note(api.ByLoad, k.Lease, k.Waiting)
		}
		for _, intent := range k.Intents {
			note(api.ByIntent, intent.Token, 0)
		}
		if len(k.Doubts) > 0 {
			note(api.ByDoubt, k.Doubts[0].Token, 0)
		}
	}
	b.walked, b.seen, b.worst = now, seen, diagnosis.WorstBlocked(found)
	b.more = len(found) - len(b.worst)
}

func (b *blockedKeys) describe(now time.Duration, r *api.Report) {
	r.MoreBlocked = int64(b.more)
	for _, k := range b.worst {
		k.ForMS += (now - b.walked).Milliseconds()
		k.Node = r.Status.Node
		r.Blocked = append(r.Blocked, k)
	}
	if k := b.crowded; k.Parked > 0 {
		k.Node = r.Status.Node
		r.Crowded = &k
	}
}
