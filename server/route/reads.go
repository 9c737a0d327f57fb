package route

import (
	"bytes"

	"github.com/leasecache/leasecache/protocol"
)

// CutValue splits off the first value of a reply to get or gets if it is that of the key. Otherwise the key has missed, and
// value is empty. ok is false if the reply is malformed.
func CutValue(reply, key []byte) (value, rest []byte, ok bool) {
	const word = "VALUE "
	at := len(word) + len(key)
	if len(reply) <= at || reply[at] != ' ' || string(reply[:len(word)]) != word || string(reply[len(word):at]) != string(key) {
		return nil, reply, true
	}
	for at++; at < len(reply) && reply[at] != ' '; at++ { // the flags
	}
	return cutBlock(reply, at+1)
}

// CutMeta splits off the first of some replies to mg.
func CutMeta(replies []byte) (first, rest []byte, ok bool) {
	if bytes.HasPrefix(replies, []byte("VA ")) {
		return cutBlock(replies, len("VA "))
	}
	end := bytes.IndexByte(replies, '\n') + 1
	return replies[:end], replies[end:], end > 0
}

// cutBlock splits off a line and its data block, whose size is in the line at an offset.
func cutBlock(b []byte, at int) (block, rest []byte, ok bool) {
	size := 0
	for ; at < len(b) && b[at]-'0' <= 9 && size <= len(b); at++ {
		size = 10*size + int(b[at]-'0')
	}
	for at < len(b) && b[at] != '\n' {
		at++
	}
	end := at + 1 + size + len("\r\n")
	if end > len(b) {
		return nil, nil, false
	}
	return b[:end], b[end:], true
}

// AppendLoud appends a valid mg without its flag q. Then it has a reply also if it misses, so that the replies to several can be
// matched with them.
func AppendLoud(dst, request []byte) []byte {
	words, quiet := 0, false
	for i, c := range request {
		switch {
		case c == ' ' || c == '\n' || c == '\r' && i == len(request)-2:
			quiet = false
		case i == 0 || request[i-1] == ' ':
			words++
			quiet = words > 2 && c == 'q' // behind the verb and the key
		}
		if !quiet {
			dst = append(dst, c)
		}
	}
	return dst
}

// MereRead reports whether a request can be left out without keeping any value for longer. Many clients
// ignore the errors of other commands, and a read that sets a TTL may be meant to end a value.
func MereRead(req *protocol.Request) bool {
	switch req.Verb {
	case protocol.VerbGet, protocol.VerbGets, protocol.VerbLeaseGet, protocol.VerbLL, protocol.VerbLG:
		return true
	case protocol.VerbMG:
		return !req.HasTTL && !req.HasVivify && !req.HasRecache && !req.HasNewCAS
	}
	return false
}

// PlainRead reports whether a request neither changes anything nor asks for a lease.
func PlainRead(req *protocol.Request) bool {
	return MereRead(req) && req.Verb != protocol.VerbLG && !req.Verb.ListsLeases()
}

// AppendMiss appends the reply to a plain read without a value.
//
// A plain read that no owner can serve is a miss, as it is for a client whose memcached is down. An error would do more
// harm: some clients give up the healthy node that sent it, and others take it for the end of their batch, and then give
// the replies behind it to later reads. Such a miss counts as unavailable, so that the outage shows.
func AppendMiss(dst []byte, req *protocol.Request) []byte {
	if req.Verb == protocol.VerbMG {
		return protocol.AppendMetaMiss(dst, &req.Echo)
	}
	return append(dst, protocol.LineEnd...)
}
