// Package deps keeps a value from outliving what it was made from: other cached values, or the markers of the rows that
// a query has read. These are its parts.
//
// During a load, a Recorder notes the key and a digest of each part, and stores that list with the value. At each hit,
// a Check reads the parts again, and rejects the value if one has changed.
//
// Writers know nothing of this. Tags on the value would save the check, but are not safe:
//
//	1: W commits under an intent on the part. 2: W dies before it invalidates the tag. 3: the value stays old.
package deps

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/recent"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Checker reads the parts of one client's values. A hit should neither fetch its parts nor wait for a second round trip,
// so the Checker remembers what it has seen. Whatever it forgets costs only time.
type Checker struct {
	config Config

	seen         *recent.Map[seenPart] // by the key of a part
	lists        *recent.Map[partList] // the last list of a value, by its key
	announcement atomic.Pointer[announcementCopy]
	databases    databases
	kinds        sync.Map // the *Kind of each typed cache, by the prefix of its keys
	fillsWork    atomic.Bool
}

// Config is what a Checker needs of its client.
type Config struct {
	Router         *routing.Router
	Addrs          []string
	Namespace      string
	RequestTimeout time.Duration
	Warnings       *warning.Log
	// LateLease releases a lease whose reader has left.
	LateLease routing.LateReply
	// EndDoubt reports whether it could end the doubt of a key's shard.
	EndDoubt func(ctx context.Context, key string) bool
}

// seenPart is the digest of a value that a check has fetched. While the key's value has that identity, the value
// need not be fetched again.
type seenPart struct {
	identity Identity
	digest   parts.Digest
	flags    uint32 // without those of its own parts
}

func (s seenPart) is(id Identity) bool { return id.Token != 0 && id == s.identity }

// partList is a stored list, and what it says. A damaged list says nothing.
type partList struct {
	stored   string
	keys     []string
	digests  []parts.Digest
	sessions []string // see AddSession
}

// The memory of a Checker, in bytes.
const (
	seenBytes = 8 << 20
	listBytes = 8 << 20
)

// NewChecker returns the Checker for a client.
func NewChecker(config Config) *Checker {
	return &Checker{
		config: config,
		seen:   recent.New(seenBytes, func(seenPart) int { return 0 }),
		lists:  recent.New(listBytes, func(l partList) int { return 2*len(l.stored) + 16*len(l.keys) }),
	}
}

// SharesKeys reports whether another client has the same cluster and namespace.
func (c *Checker) SharesKeys(other *Checker) bool {
	if c.config.Namespace != other.config.Namespace {
		return false
	}
	if slices.Equal(c.config.Addrs, other.config.Addrs) {
		return true
	}
	ours := c.config.Router.LastCluster()
	theirs := other.config.Router.LastCluster()
	return ours != nil && theirs != nil && ours.ID == theirs.ID
}

func parseList(stored []byte) partList {
	all, _ := parts.Parse(stored)
	l := partList{stored: string(stored), keys: make([]string, 0, len(all)), digests: make([]parts.Digest, 0, len(all))}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if session, isSession := strings.CutPrefix(key, reserved.SessionPrefix); isSession {
			l.sessions = append(l.sessions, session)
			continue
		}
		l.keys = append(l.keys, key)
		l.digests = append(l.digests, all[key])
	}
	return l
}
