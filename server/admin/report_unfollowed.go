package admin

import (
	"bytes"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/proof"
)

// unfollowedWindow is the usual TTL. A value that stays stale causes no further event until it expires.
const unfollowedWindow = 10 * time.Minute

// unfollowedTally counts, in bounded memory, the values that a follower cannot keep up to date.
type unfollowedTally struct {
	coverage proof.Coverage
	families map[family]*api.Unfollowed
}

type family struct{ cause, prefix string }

// add reports whether the event is a fill that lacks its tag, which no other count should explain.
func (t *unfollowedTally) add(e *server.RecentEvent) (untagged bool) {
	switch e.Kind {
	case lease.EventFilled:
		if e.Reason != owner.WithParts && t.coverage.Misses(e.Key) && !t.isOwnKey(e.Key) {
			t.of(api.NoRule, e.Key).Stores++
		}
	case lease.EventIntent:
		if t.coverage.Misses(e.Key) {
			t.of(api.NoRule, e.Key).Intents++
		}
	case lease.EventStored:
		if t.coverage.Follows(e.Key) && e.Age <= eventsWindow {
			t.of(api.PlainStore, e.Key).Stores++
		}
	case lease.EventRejected:
		untagged = e.Reason == lease.TagBumped && !e.Tagged && t.coverage.NeedsTag(e.Key)
		if untagged && e.Age <= eventsWindow {
			t.of(api.NoTag, e.Key).Stores++
		}
	}
	return untagged
}

// isOwnKey reports whether a client or a follower keeps a key for its own work. No rule is needed for such a key, even after the
// mapping has lost its tables.
func (t *unfollowedTally) isOwnKey(key []byte) bool {
	bare := string(key[len(t.coverage.NamespaceOf(key)):])
	return reserved.NamesDatabase(string(key)) ||
		strings.HasPrefix(bare, reserved.MarkerPrefix) || strings.HasPrefix(bare, reserved.WaitPrefix)
}

// of returns the counts of a key's family. All tenants of a kind are one family.
func (t *unfollowedTally) of(cause string, key []byte) *api.Unfollowed {
	namespace := len(t.coverage.NamespaceOf(key))
	bare := key[namespace:]
	prefix := key[:namespace+len(keyPrefix(bare))]
	if at := bytes.IndexAny(bare[:min(len(bare), maxPrefixBytes)], "@:"); at >= 0 && bare[at] == '@' {
		prefix = key[:namespace+at+1]
	}
	if len(t.families) >= maxPrefixes && t.families[family{cause, string(prefix)}] == nil {
		prefix = nil
	}
	f := family{cause, string(prefix)}
	if t.families[f] == nil {
		t.families[f] = &api.Unfollowed{Cause: cause, Prefix: api.NameOf(prefix), Example: api.NameOf(key)}
	}
	return t.families[f]
}

func (t *unfollowedTally) report() []api.Unfollowed {
	var all []api.Unfollowed
	for _, u := range t.families {
		all = append(all, *u)
	}
	all = diagnosis.SumUnfollowed(all)
	return all[:min(len(all), 4*reportedPrefixes)]
}
