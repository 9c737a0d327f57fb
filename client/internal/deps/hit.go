package deps

import (
	"github.com/leasecache/leasecache/client/internal/claims"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Hit is a value from the cache, with the verdict on it.
type Hit struct {
	Key   string
	Flags uint32
	Data  []byte

	Cause Cause  // empty if the value can be used
	Part  string // the table or the kind that has changed
	Keep  bool   // other readers may still use the value, so it is not replaced

	IsOfOtherRelease bool // with the cause Format: its parts, statements or session show that

	Claims []claims.Claim // with Check.WantsCopies: one for each part except the announcement
}

// Cause is the client.MissCause of a hit that cannot be used.
type Cause string

const (
	changed     Cause = "changed"
	schema      Cause = "schema"
	unconfirmed Cause = "unconfirmed"
	Format      Cause = "format"
)

// Reject is the verdict on a value that is to be replaced.
func (h *Hit) Reject(cause Cause) {
	h.Cause = cause
	h.Part = ""
	h.Keep = false
}

// Skip is the verdict on a value that stays for other readers.
func (h *Hit) Skip(cause Cause) {
	h.Cause = cause
	h.Keep = true
}

// list returns the stored list of parts, or nil if the hit has none, or already has a verdict.
func (h *Hit) list() (list []byte) {
	if h.Cause == "" {
		list, _, _ = reserved.SplitParts(h.Flags, h.Data)
	}
	return list
}
