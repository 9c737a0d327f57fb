package server

import (
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
)

// maxCachedump is memcached's limit for the reply.
const maxCachedump = 2 << 20

type cachedumpProgress struct {
	running bool
	left    uint32 // number of items that may still be shown
	bytes   int    // size of the reply so far
}

// statsCachedump executes stats cachedump <class> <limit>, which shows some items that plain
// commands see and whose keys need no encoding; lru_crawler metadump shows all. It returns
// false if more replies follow: if few keys qualify, it walks over many items, and other
// connections have their turns.
func (e *executor) statsCachedump(req *protocol.Request) bool {
	if len(req.Args) < 3 {
		e.replyLine(req, "CLIENT_ERROR bad command line\r\n", stats.Error)
		return true
	}
	class, ok := protocol.Uint32(req.Args[1])
	limit, okLimit := protocol.Uint32(req.Args[2])
	switch {
	case !ok || !okLimit:
		e.replyLine(req, badFormat, stats.Error)
		return true
	case class >= slabClassCount:
		e.replyLine(req, "CLIENT_ERROR Illegal slab id\r\n", stats.Error)
		return true
	case class != protocol.SlabClass:
		e.statsEnd(req)
		return true
	}
	e.cachedump = cachedumpProgress{running: true, left: limit} // a limit of 0 wraps, and is unlimited
	e.beginWalk()
	return e.continueCachedump(req)
}

// continueCachedump returns false if more replies follow.
func (e *executor) continueCachedump(req *protocol.Request) bool {
	l := &e.cachedump
	err := e.continueWalk(func(k owner.PageKey) bool {
		if !protocol.PlainKey(k.Key) {
			return true
		}
		expires := int64(0)
		if k.TTL != 0 {
			expires = e.at.Unix + e.at.TTL(e.at.Now+k.TTL)
		}
		begin := len(e.out)
		e.out = protocol.AppendCachedump(e.out, k.Key, k.Size, expires)
		l.bytes += len(e.out) - begin
		l.left--
		return l.left != 0 && l.bytes <= maxCachedump-maxItemLine
	})
	switch {
	case e.resume:
		return false
	case err != nil:
		e.failAfter(req, l.bytes, err) // without END, so that the reply does not look complete
	default:
		e.statsEnd(req)
	}
	*l = cachedumpProgress{}
	return true
}

// maxItemLine is longer than the line of any item.
const maxItemLine = protocol.MaxKey + 64

const badFormat = "CLIENT_ERROR bad command line format\r\n"
