package cache

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/keyformat"
	"github.com/leasecache/leasecache/protocol"
)

// Normalize gives one key to ids that the database takes for the same row: pass strings.ToLower for a login or a UUID in a string, or
// time.Time.UTC for an instant. Loaders and the function of Tagged get the normalized id.
//
// Without it, each spelling has its own key, and a write also names its id in lower case and without trailing spaces. These values
// are then not cached: those of an id with a UUID in capitals or a time outside of UTC, and those that have the text of their id
// only in another case, unless the id is in lower case. If case matters in your ids, pass a function that returns its argument.
//
// A running service needs two deploys for it. In the first, let all writers also name the normalized ids, with Also and in
// Invalidate, and not by Key. In the second, add the option. Then call Flush. A follower names ids as the database stores them,
// so those must be normalized.
func Normalize[K comparable](normal func(id K) K) Option {
	return func(s *settings) { s.format().Normalizer = normal }
}

func (c *Cache[K, V]) setNormalize() (err error) {
	c.normalize, err = typed.Normalizer[K](c.format())
	return err
}

func (c *Cache[K, V]) normal(id K) K {
	if c.normalize == nil {
		return id
	}
	return c.normalize(id)
}

// usual returns an escaped id with its instants in UTC, and its UUIDs in lower case.
func usual(id string) string {
	if len(id) < len(time.RFC3339) {
		return id
	}
	first, rest, hasMore := strings.Cut(id, keyformat.FieldSeparator)
	usualFirst, usualRest := usualField(first), usual(rest)
	switch {
	case usualFirst == first && usualRest == rest:
		return id
	case hasMore:
		return usualFirst + keyformat.FieldSeparator + usualRest
	}
	return usualFirst
}

func usualField(field string) string {
	if isUUID(field) {
		return strings.ToLower(field)
	}
	// Only what looks like a time is parsed, because a failure allocates.
	if len(field) > len(time.DateOnly) && field[len(time.DateOnly)] == 'T' && !strings.HasSuffix(field, "Z") {
		if t, err := time.Parse(time.RFC3339, field); err == nil {
			return t.UTC().Format(time.RFC3339Nano)
		}
	}
	return field
}

func isUUID(s string) bool {
	return len(s) == 36 && s[8] == '-' && s[13] == '-' && s[18] == '-' && s[23] == '-' && strings.Trim(s, "-0123456789abcdefABCDEF") == ""
}

var errUnusual = errors.New("it has a UUID with capital letters, or a time that is not in UTC")

// text returns a normalized and escaped id, or nothing for an invalid one.
func (c *Cache[K, V]) text(id K) string {
	text, _ := c.keys.AppendID(nil, c.normal(id))
	return string(text)
}

// isUnusual reports whether a value would be stored where its writers are unlikely to look.
func (c *Cache[K, V]) isUnusual(id K) bool {
	if c.normalize != nil || c.marked { // a value of sqlcache is invalidated by its rows, and not by its key
		return false
	}
	var room [protocol.MaxKey]byte
	text, _ := c.keys.AppendID(room[:0], id)
	return len(text) >= len(time.RFC3339) && usual(string(text)) != string(text)
}

// spellingsOf returns the ids of a name, and their usual spellings.
func (u *update) spellingsOf(n *name) (ids []string, err error) {
	ids = slices.Clip(n.ids)
	if n.use.normalized.Load() {
		return ids, nil
	}
	lowerID := n.use.lowerID.Load()
	for _, id := range n.ids {
		if other := usual(id); other != id {
			id, ids, err = other, append(ids, other), u.warn(warning.IDSpelling, n, errUnusual)
		}
		if lowerID == nil {
			continue
		}
		if lower, changed := (*lowerID)(id); changed != nil {
			ids = append(ids, lower)
		}
	}
	return ids, err
}
