package protocol

import (
	"errors"
	"fmt"
	"strconv"
)

// ErrRequest is wrapped by the errors of AppendRequest.
var ErrRequest = errors.New("protocol: request cannot be written")

// AppendRequest appends r as a client sends it. Of Echo it uses Flags in their order,
// Opaque if O is among them, Quiet, and Base64, but not Key. A lease command writes a key
// that is not plain as base64, even without Base64. Durations are rounded up to
// milliseconds.
//
// If r cannot be written as one well-formed request, AppendRequest returns dst
// unchanged and an error that wraps ErrRequest. So a key from an untrusted source
// cannot smuggle in a second command.
func AppendRequest(dst []byte, r *Request) ([]byte, error) {
	if r.Verb == VerbUnknown || r.Verb >= verbCount {
		return dst, fmt.Errorf("%w: no verb", ErrRequest)
	}
	c := composer{Request: r}
	b := append(dst, r.Verb.String()...)
	switch {
	case r.Verb.Lease():
		b = c.lease(b)
	case r.Verb.Meta() || r.Verb == VerbME:
		b = c.meta(b)
	default:
		b = c.classic(b)
	}
	if c.err != nil {
		return dst, c.err
	}
	b = append(b, '\r', '\n')
	if r.Verb.hasBlock() {
		b = appendData(b, r.Body)
	}
	return b, nil
}

// composer appends the parts of a request. After an error, the result is useless.
type composer struct {
	*Request
	err error // the first one
}

func (c *composer) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: "+format, append([]any{ErrRequest}, args...)...)
	}
}

func (c *composer) classic(b []byte) []byte {
	switch c.Verb {
	case VerbGet, VerbGets, VerbLeaseGet:
		return c.keys(b)
	case VerbLL:
		if c.Sign == 0 {
			c.fail("ll needs a sign")
		}
		return c.keys(appendUint(b, c.Sign))
	case VerbGat, VerbGats:
		return c.keys(c.exptime(b))
	case VerbSet, VerbAdd, VerbReplace, VerbAppend, VerbPrepend, VerbCAS, VerbLeaseSet:
		b = c.store(b)
	case VerbDelete:
		b = c.plainKey(b, c.Key)
		if string(c.Key) == noReply && !c.NoReply {
			b = append(b, " 0"...) // as the last word, this key would suppress the reply
		}
	case VerbTouch:
		b = c.exptime(c.plainKey(b, c.Key))
	case VerbIncr, VerbDecr:
		b = appendUint(c.plainKey(b, c.Key), c.Delta)
	case VerbStats, VerbWatch, VerbCacheMemlimit, VerbLRU, VerbLRUCrawler, VerbSlabs, VerbExtstore, VerbShutdown:
		for _, arg := range c.Args {
			if len(arg) == 0 || !printable(arg) {
				c.fail("bad argument")
			}
			b = append(append(b, ' '), arg...)
		}
		return b
	case VerbFlushAll:
		if c.Exptime != 0 {
			b = c.exptime(b)
		}
	case VerbVerbosity:
		b = appendUint(b, uint64(c.Level))
	default:
		return b
	}
	if c.NoReply {
		b = append(b, " "+noReply...)
	}
	return b
}

func (c *composer) keys(b []byte) []byte {
	if len(c.Keys) == 0 {
		return c.plainKey(b, c.Key)
	}
	for _, key := range c.Keys {
		b = c.plainKey(b, key)
	}
	return b
}

func (c *composer) store(b []byte) []byte {
	b = c.plainKey(b, c.Key)
	if c.Verb == VerbLeaseSet {
		b = appendUint(b, c.Token)
	}
	b = c.exptime(appendUint(b, uint64(c.ClientFlags)))
	b = appendUint(b, uint64(len(c.Body)))
	if c.Verb == VerbCAS {
		b = appendUint(b, c.CompareCAS)
	}
	return b
}

func (c *composer) exptime(b []byte) []byte { return strconv.AppendInt(append(b, ' '), c.Exptime, 10) }

func (c *composer) plainKey(b, key []byte) []byte {
	if !WordKey(key) {
		c.fail("a key has 1 to %d bytes, without spaces or line feeds", MaxKey)
	}
	return append(append(b, ' '), key...)
}

func appendUint(b []byte, n uint64) []byte { return strconv.AppendUint(append(b, ' '), n, 10) }
