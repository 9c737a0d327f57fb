package command

import (
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
)

// maxCachedump limits the reply. memcached shows 2 MiB for each of its classes, and here all items are in one.
const maxCachedump = slabClassCount * (2 << 20)

// cachedump is a stats cachedump under way.
type cachedump struct {
	keyWalk
	left  uint32 // number of items that may still be shown
	bytes int    // size of the reply so far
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
	d := &cachedump{left: limit} // a limit of 0 wraps, and is unlimited
	d.begin(e)
	return e.runLong(d, req)
}

func (d *cachedump) proceed(e *executor, req *protocol.Request) bool {
	done, err := d.walk(e, func(k owner.PageKey) bool {
		if !protocol.WordKey(k.Key) {
			return true
		}
		expires := int64(0)
		if k.TTL != 0 {
			expires = e.at.Unix + e.at.TTL(e.at.Now+k.TTL)
		}
		begin := len(e.out)
		e.out = protocol.AppendCachedump(e.out, k.Key, k.Size, expires)
		d.bytes += len(e.out) - begin
		d.left--
		return d.left != 0 && d.bytes <= maxCachedump-maxItemLine
	})
	switch {
	case !done:
		return false
	case err != nil:
		e.failAfter(req, d.bytes, err) // without END, so that the reply does not look complete
	default:
		e.statsEnd(req)
	}
	return true
}

// maxItemLine is longer than the line of any item.
const maxItemLine = protocol.MaxKey + 64

const badFormat = "CLIENT_ERROR bad command line format\r\n"
