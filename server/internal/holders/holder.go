package holders

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"
)

// holder is one client. The table's lock guards it.
type holder struct {
	Identity
	Client
	serial   uint64
	users    any // see Request.Users
	asked    time.Duration
	leaseEnd time.Duration
	parked   *poll
	notified bool // it is in Table.notified

	// Each notice has a position. hashes has those after acknowledged and restarted.
	acknowledged, restarted, end uint64
	hashes                       []byte

	waits []wait      // in the order of their positions and of their ends
	timer *time.Timer // for the first wait
	scope scope
	debt  debt
}

// Client describes a holder for people.
type Client struct {
	Name   string // as it calls itself
	Origin string // opaque
}

const hashBytes = 8

// notify recalls a key, or all keys if the holder has too many notices.
func (h *holder) notify(hash uint64, maxNotices int) {
	if len(h.hashes) >= maxNotices*hashBytes {
		h.restart()
		return
	}
	h.end++
	h.hashes = binary.BigEndian.AppendUint64(h.hashes, hash)
}

// restart recalls all copies. The holder's entries stay, so that writers of those keys wait for this notice too.
func (h *holder) restart() {
	h.end++
	h.restarted = h.end
	h.hashes = nil
	h.scope = scope{}
}

func (h *holder) acknowledge(position uint64) {
	h.acknowledged = max(h.acknowledged, position)
	left := hashBytes * int(h.end-h.acknowledged)
	if left == 0 {
		h.hashes = nil
	} else if left < len(h.hashes) {
		h.hashes = h.hashes[len(h.hashes)-left:]
	}
}

// scope is what the keys of a holder have in common, because the table has only their hashes.
type scope struct {
	hasCopies bool
	prefix    []byte
	excluded  []string // no key has one of these prefixes
}

// add takes a key, and some prefixes that it does not have.
func (s *scope) add(key []byte, excluded []string) {
	if !s.hasCopies {
		*s = scope{hasCopies: true, prefix: bytes.Clone(key), excluded: slices.Clone(excluded)}
	}
	for !bytes.HasPrefix(key, s.prefix) {
		s.prefix = s.prefix[:len(s.prefix)-1]
	}
	s.excluded = slices.DeleteFunc(s.excluded, func(prefix string) bool { return bytes.HasPrefix(key, []byte(prefix)) })
}

func (s *scope) mayHave(prefix string) bool {
	n := min(len(prefix), len(s.prefix))
	return s.hasCopies && prefix[:n] == string(s.prefix[:n]) && !slices.Contains(s.excluded, prefix)
}

const (
	// grace is the time that an acknowledgement may take without adding to the debt.
	grace = 10 * time.Millisecond
	// maxDebt is the debt above which a holder gets only short leases.
	maxDebt = 150 * time.Millisecond
	// repayment is how much longer it takes to repay a debt than to make it. So a holder stalls writers for 1 % of the time.
	repayment = 100
)

// debt is the time for which a holder has been late.
type debt struct {
	charged time.Duration // waits that overlap count once
	repaid  time.Duration // when nothing is left
}

// charge reports whether a wait was late.
func (d *debt) charge(from, to time.Duration) bool {
	late := to - max(from+grace, d.charged)
	if late > 0 {
		d.charged = to
		d.repaid = max(d.repaid, to) + late*repayment
	}
	return to > from+grace
}

func (d *debt) at(now time.Duration) time.Duration { return max(0, d.repaid-now) / repayment }
