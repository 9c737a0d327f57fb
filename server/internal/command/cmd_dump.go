package command

import (
	"bytes"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
)

// lru_crawler metadump and mgdump write a line for every value that plain readers see, on any node.
//
// A dump has too many replies for one batch. It continues when the previous batch is written.
// So a slow client costs one batch of memory and no lock, its later requests are executed after
// the dump, and the dump ends with the connection.

// dump is a metadump or mgdump under way.
type dump struct {
	keyWalk
	keys  bool  // mgdump
	epoch int64 // Unix time minus the time of the server's clock, in nanoseconds
}

// lruCrawler executes the command lru_crawler. It returns false if more replies follow.
func (e *executor) lruCrawler(req *protocol.Request) bool {
	if len(req.Args) == 2 && !e.node.noCrawler.Load() {
		switch what := req.Args[0]; {
		case protocol.IsWord(what, "crawl"): // before metadump, as in memcached
		case protocol.IsWord(what, "metadump"):
			return e.startDump(req, "metadump")
		case protocol.IsWord(what, "mgdump"):
			return e.startDump(req, "mgdump")
		}
	}
	e.crawler(req)
	return true
}

func (e *executor) startDump(req *protocol.Request, name string) bool {
	what := "metadump"
	if name == "mgdump" {
		what = "key dump"
	}
	if e.denied(req, e.node.Denied.Dump, "ERROR "+what+" not allowed") {
		return true
	}
	if e.pipelined() {
		e.replyLine(req, "ERROR cannot pipeline other commands before "+name+"\r\n", stats.Error)
		return true
	}
	classes, any, ok := parseSlabClasses(req.Args[1])
	switch {
	case !ok:
		e.replyLine(req, "BADCLASS invalid class id\r\n", stats.Error)
		return true
	case !any:
		e.replyLine(req, "NOTSTARTED no items to crawl\r\n", stats.Miss)
		return true
	case !e.node.dumping.CompareAndSwap(false, true):
		e.replyLine(req, "BUSY currently processing crawler request\r\n", stats.Busy)
		return true
	}
	d := &dump{keys: name == "mgdump"}
	e.out = append(e.out, protocol.LineOK...)
	if !classes {
		d.finish(e, req)
		d.close(e)
		return true
	}
	d.begin(e)
	return e.runLong(d, req)
}

// proceed composes lines until the batch is full, or until it has searched long enough for them.
func (d *dump) proceed(e *executor, req *protocol.Request) bool {
	d.epoch = e.node.Clock.SinceEpoch()
	done, err := d.walk(e, func(k owner.PageKey) bool {
		e.out = d.appendLine(e.out, k, e.at.Now)
		return true
	})
	switch {
	case err != nil: // the reply must not end like a complete dump
		e.count(req.Verb, stats.Unavailable)
		e.node.countLocalRejection(err)
		e.out = protocol.AppendServerError(e.out, err.Error()+"; the dump is not whole")
	case done:
		d.finish(e, req)
	}
	return done
}

func (d *dump) appendLine(dst []byte, k owner.PageKey, now int64) []byte {
	if d.keys {
		return protocol.AppendMgdump(dst, k.Key)
	}
	info := protocol.ItemInfo{
		Key:         k.Key,
		Expires:     -1,
		Accessed:    (d.epoch + now - k.Idle) / clock.Second,
		CAS:         k.CAS,
		Fetched:     k.Fetched,
		Class:       protocol.SlabClass,
		Size:        uint64(len(k.Key) + k.Size),
		ClientFlags: k.Flags,
	}
	if k.TTL != 0 {
		info.Expires = (d.epoch + now + k.TTL) / clock.Second
	}
	return protocol.AppendMetadump(dst, &info)
}

// finish ends a complete dump.
func (d *dump) finish(e *executor, req *protocol.Request) {
	if d.keys {
		e.out = append(e.out, protocol.LineEN...)
	} else {
		e.out = append(e.out, protocol.LineEnd...)
	}
	e.count(req.Verb, stats.OK)
}

// close allows the next dump.
func (d *dump) close(e *executor) {
	d.keyWalk.close(e)
	e.node.dumping.Store(false)
}

// slabClassCount is memcached's limit for the number of a class.
const slabClassCount = 64

// parseSlabClasses reads the classes of a dump: all, hash, or numbers separated by commas. ours
// reports whether protocol.SlabClass is one of them, and any whether there is at least one.
func parseSlabClasses(arg []byte) (ours, any, ok bool) {
	if string(arg) == "all" || string(arg) == "hash" {
		return true, true, true
	}
	for word := range bytes.SplitSeq(arg, []byte{','}) {
		if len(word) == 0 {
			continue
		}
		n, fits := protocol.Uint32(word)
		if !fits || n == 0 || n >= slabClassCount {
			return false, false, false
		}
		ours, any = ours || n == protocol.SlabClass, true
	}
	return ours, any, true
}
