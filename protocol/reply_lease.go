package protocol

import (
	"encoding/binary"
	"strconv"
	"time"
)

// LeaseKind is the outcome of lg.
type LeaseKind uint8

const (
	LeaseNothing LeaseKind = iota // EN: peek found nothing
	LeaseValue                    // VA, or HD if the request has no v
	LeaseGranted                  // LE: this reader has the lease
	LeaseWait                     // WT: another reader has the lease
	LeaseSource                   // QU: use the source, do not fill
)

// LeaseReply is the reply to lg. Fields of other Kinds are ignored.
type LeaseReply struct {
	Kind LeaseKind

	// LeaseValue.
	Value       []byte
	ClientFlags uint32
	TTL         int64 // seconds left, -1 for ever
	Version     uint64
	Identity    uint64        // i: the token of the value. Unlike Version, no client can choose it
	Won         bool          // W: this reader has the lease to refresh the value, with Token and For
	Stale       bool          // X
	Leased      bool          // Z: another reader has that lease
	NearFor     time.Duration // N: how long the reader may keep a copy, in whole milliseconds

	// LeaseGranted, and LeaseValue if Won.
	Token uint64
	Doubt bool // D: fence the source at Token before reading it

	// For is how long the lease is granted, how long that of another reader may last, or how
	// long the key is quarantined; 0 with LeaseSource means that it is not quarantined.
	For time.Duration

	// LeaseSource.
	InDoubt bool // X
	Refusal byte // r: why the shard does not take the reader's sign, or 0
}

// The reasons for which a sign is refused.
const (
	RefusedFormer   = 'f' // it is the shard's former sign, and the present one is in use
	RefusedRight    = 'n' // the reader may not change the history
	RefusedUnsteady = 'u' // the shard's history has changed too often
)

// AppendLeaseGet appends the reply to lg. EN is nominal.
func AppendLeaseGet(dst []byte, e *Echo, r *LeaseReply) []byte {
	switch r.Kind {
	case LeaseValue:
		return appendLeaseValue(dst, e, r)
	case LeaseGranted:
		dst = r.appendLease(e.appendTo(append(dst, "LE"...), nil))
	case LeaseWait:
		dst = appendMillis(e.appendTo(append(dst, "WT"...), nil), 'e', r.For)
	case LeaseSource:
		dst = e.appendTo(append(dst, "QU"...), nil)
		if r.For > 0 {
			dst = appendMillis(dst, 'e', r.For)
		}
		dst = appendIf(dst, r.InDoubt, 'X')
		if r.Refusal != 0 {
			dst = append(dst, ' ', 'r', r.Refusal)
		}
	default:
		return appendNominal(dst, e, "EN")
	}
	return append(dst, '\r', '\n')
}

// appendLease appends the lease that the reader got.
func (r *LeaseReply) appendLease(dst []byte) []byte {
	dst = appendMillis(appendFlag(dst, 'L', r.Token), 'e', r.For)
	if r.Doubt {
		dst = appendFlag(dst, 'D', r.Token)
	}
	return dst
}

func appendLeaseValue(dst []byte, e *Echo, r *LeaseReply) []byte {
	withValue := e.Wants('v')
	dst = e.appendTo(appendHit(dst, withValue, len(r.Value)), r)
	if r.Won {
		dst = r.appendLease(append(dst, " W"...))
	}
	dst = appendIf(dst, r.Stale, 'X')
	dst = appendIf(dst, r.Leased, 'Z')
	if r.NearFor > 0 {
		dst = appendMillis(dst, 'N', r.NearFor)
	}
	dst = append(dst, '\r', '\n')
	if withValue {
		dst = appendData(dst, r.Value)
	}
	return dst
}

// appendHit appends the code of a hit: VA with the size of the value, or HD without one.
func appendHit(dst []byte, withValue bool, size int) []byte {
	if !withValue {
		return append(dst, "HD"...)
	}
	return strconv.AppendInt(append(dst, "VA "...), int64(size), 10)
}

func appendIf(dst []byte, given bool, flag byte) []byte {
	if given {
		dst = append(dst, ' ', flag)
	}
	return dst
}

// appendNominal appends a code with k and O, or nothing if the request has q. q hides
// exactly the replies whose comment says "Nominal".
func appendNominal(dst []byte, e *Echo, code string) []byte {
	if e.Quiet {
		return dst
	}
	return appendAlways(dst, e, code)
}

func appendAlways(dst []byte, e *Echo, code string) []byte {
	return append(e.appendOutcome(dst, code), '\r', '\n')
}

// AppendStored appends HD, the reply to an accepted ls, with the new version if the request
// has c. Nominal.
func AppendStored(dst []byte, e *Echo, version uint64) []byte {
	if e.Quiet {
		return dst
	}
	// c is the only flag of an item that ls accepts.
	item := LeaseReply{Version: version}
	return append(e.appendTo(append(dst, "HD"...), &item), '\r', '\n')
}

// Reasons of AppendNotStored.
const (
	ReasonInvalidated = 'i' // the key was invalidated or changed since the grant
	ReasonSuperseded  = 's' // a newer lease was granted
	ReasonQuarantined = 'q' // the key is quarantined
	ReasonOwner       = 'o' // the shard changed owner, or its owner restarted
	ReasonTag         = 't' // a tag was bumped since the grant
	ReasonUnknown     = 'u' // the lease is unknown, or was used already
	ReasonDoubt       = 'd' // the key is in doubt, and the source was not fenced
	ReasonNoRule      = 'p' // no rule of a follower covers the key, and the fill has the flag P or the key has a misspelled uuid
)

// AppendNotStored appends NS r<reason>.
func AppendNotStored(dst []byte, e *Echo, reason byte) []byte {
	dst = e.appendTo(append(dst, "NS"...), nil)
	return append(dst, ' ', 'r', reason, '\r', '\n')
}

// AppendInvalidated appends HD L<token>, the reply to ld and lt. Nominal.
func AppendInvalidated(dst []byte, e *Echo, token uint64) []byte {
	if e.Quiet {
		return dst
	}
	dst = e.appendOutcome(dst, "HD")
	return append(appendFlag(dst, 'L', token), '\r', '\n')
}

// AppendIntent appends HD L<token> e<ms>, the reply to lw.
func AppendIntent(dst []byte, e *Echo, token uint64, d time.Duration) []byte {
	dst = e.appendOutcome(dst, "HD")
	return append(appendMillis(appendFlag(dst, 'L', token), 'e', d), '\r', '\n')
}

// AppendTagIntent appends VA <size> e<ms>, the reply to lw for a tag. The data block has the token of each shard, as
// ParseTokens reads them.
func AppendTagIntent(dst []byte, e *Echo, tokens []uint64, d time.Duration) []byte {
	dst = e.appendTo(strconv.AppendInt(append(dst, "VA "...), int64(8*len(tokens)), 10), nil)
	dst = append(appendMillis(dst, 'e', d), '\r', '\n')
	for _, t := range tokens {
		dst = binary.BigEndian.AppendUint64(dst, t)
	}
	return append(dst, '\r', '\n')
}

// ParseTokens returns the tokens in a data block: 8 bytes for each shard, the most significant one first.
func ParseTokens(block []byte) ([]uint64, error) {
	if len(block)%8 != 0 {
		return nil, errLength
	}
	tokens := make([]uint64, len(block)/8)
	for i := range tokens {
		tokens[i] = binary.BigEndian.Uint64(block[8*i:])
	}
	return tokens, nil
}

// AppendDone appends HD, the reply to lc, la and lf. Nominal.
func AppendDone(dst []byte, e *Echo) []byte { return appendNominal(dst, e, "HD") }

// AppendGone appends EX: the intent of an lc or la is unknown.
func AppendGone(dst []byte, e *Echo) []byte { return appendAlways(dst, e, "EX") }

// AppendLate appends HD X: lc or la came after the intent had expired, and removed its
// doubt.
func AppendLate(dst []byte, e *Echo) []byte {
	return append(e.appendOutcome(dst, "HD"), " X\r\n"...)
}

// AppendExtended appends HD e<ms>, the reply to le.
func AppendExtended(dst []byte, e *Echo, d time.Duration) []byte {
	return append(appendMillis(e.appendTo(append(dst, "HD"...), nil), 'e', d), '\r', '\n')
}
