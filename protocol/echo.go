package protocol

import "bytes"

// Echo is what a reply returns of its request.
type Echo struct {
	Flags  []byte // the return flags, v f s t c i k O, in their order; of a meta command all its flags but P and L
	Key    []byte // the key as the client wrote it, base64 text if Base64
	Base64 bool   // b: the key is base64
	Opaque []byte // O, without the letter
	Quiet  bool   // q: leave out the nominal reply

	Early      bool   // H of ld lw lc la lp: the writer waits for near copies itself, so the reply need not
	HoldMillis uint16 // how long it must wait; the server sets it, and the reply has it as H
}

// Wants reports whether the request has the return flag.
func (e *Echo) Wants(flag byte) bool { return bytes.IndexByte(e.Flags, flag) >= 0 }

// Before reports whether the request has flag a and no flag b before it. An mg with t
// before T returns the old TTL.
func (e *Echo) Before(a, b byte) bool {
	i, j := bytes.IndexByte(e.Flags, a), bytes.IndexByte(e.Flags, b)
	return i >= 0 && (j < 0 || i < j)
}

// Clone returns an Echo with its own memory. A parked read needs one, because its reply is
// composed after the request's buffer was reused.
func (e *Echo) Clone() Echo {
	own := make([]byte, 0, len(e.Flags)+len(e.Key)+len(e.Opaque))
	take := func(b []byte) []byte {
		start := len(own)
		own = append(own, b...)
		return own[start:len(own):len(own)]
	}
	return Echo{Flags: take(e.Flags), Key: take(e.Key), Base64: e.Base64, Opaque: take(e.Opaque), Quiet: e.Quiet, Early: e.Early}
}

// appendTo appends the return flags in their order. f s t c i describe item; without one,
// only k and O are appended.
func (e *Echo) appendTo(dst []byte, item *LeaseReply) []byte {
	for _, f := range e.Flags {
		if f == 'k' || f == 'O' {
			dst = e.appendOwn(dst, f)
			continue
		}
		if item == nil {
			continue
		}
		switch f {
		case 'f':
			dst = appendFlag(dst, 'f', uint64(item.ClientFlags))
		case 's':
			dst = appendFlag(dst, 's', uint64(len(item.Value)))
		case 't':
			dst = appendSignedFlag(dst, 't', item.TTL)
		case 'c':
			dst = appendFlag(dst, 'c', item.Version)
		case 'i':
			dst = appendFlag(dst, 'i', item.Identity)
		}
	}
	return dst
}

// appendOwn appends k or O, which describe the request.
func (e *Echo) appendOwn(dst []byte, flag byte) []byte {
	switch flag {
	case 'k':
		dst = append(append(dst, " k"...), e.Key...)
		if e.Base64 {
			dst = append(dst, " b"...)
		}
	case 'O':
		dst = append(append(dst, " O"...), e.Opaque...)
	}
	return dst
}

// appendOutcome appends a code with k, O and H.
func (e *Echo) appendOutcome(dst []byte, code string) []byte {
	dst = e.appendTo(append(dst, code...), nil)
	if e.HoldMillis > 0 {
		dst = appendFlag(dst, 'H', uint64(e.HoldMillis))
	}
	return dst
}
