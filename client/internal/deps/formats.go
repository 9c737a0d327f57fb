package deps

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/internal/reserved"
)

// formats has the client flags that the caches of a kind accept. A value counts only if they accept each of its parts, so
// that another version, type or statement of a part reaches it:
//
//	1: an old release loads rights from a role. 2: a new one changes the meaning of roles, and hits those rights.
type formats struct {
	flags  sync.Map
	latest atomic.Uint32 // version
}

// SetPrefix names the kind as its keys spell it. Without that, its values count as parts in any format.
func (k *Kind) SetPrefix(prefix string) { k.checker.kinds.Store(prefix, k) }

// Accept adds the flags of an uncompressed value or a missing row that this source can use.
func (s *Source) Accept(flags uint32) {
	f := &s.formats
	f.flags.Store(flags, true)
	for old := f.latest.Load(); old < uint32(s.Version); old = f.latest.Load() {
		f.latest.CompareAndSwap(old, uint32(s.Version))
	}
}

// judgeFormat gives a hit a verdict if its loader would not accept a part with these flags.
func (c *Checker) judgeFormat(h *Hit, part string, flags uint32) {
	kind, known := c.kinds.Load(part[:max(strings.IndexAny(part, reserved.KindSeparators), 0)])
	if !known || h.Cause != "" {
		return
	}
	f := &kind.(*Kind).formats
	switch _, accepted := f.flags.Load(flags &^ reserved.FlagCompressed); {
	case accepted:
		return
	case reserved.HasLaterVersion(flags, uint16(f.latest.Load())):
		h.Skip(Format)
	default:
		h.Reject(Format)
	}
	h.IsOfOtherRelease = true
}
