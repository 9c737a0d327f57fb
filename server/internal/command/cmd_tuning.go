package command

import (
	"bytes"
	"strconv"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// memcached's commands that tune parts that this server does not have: LRU segments, slab
// classes, the crawler, the store on disk. They have no effect, but the same replies as in
// memcached, so that scripts that send them continue to work.

// reply replies to a command that did nothing.
func (e *executor) reply(req *protocol.Request, text string) {
	o := stats.Error
	if text == "OK" {
		o = stats.OK
	}
	e.replyLine(req, text+"\r\n", o)
}

// replyOK replies OK or, if the arguments are wrong, with an error.
func (e *executor) replyOK(req *protocol.Request, ok bool, wrong string) {
	if ok {
		wrong = "OK"
	}
	e.reply(req, wrong)
}

const (
	wrongCommand = "ERROR"
	wrongFormat  = "CLIENT_ERROR bad command line format"
)

// isNumber and factor accept the same arguments as memcached.
func isNumber(arg []byte) bool {
	_, ok := protocol.Uint32(arg)
	return ok
}

func factor(arg []byte) (float64, bool) {
	const longest = 31
	if len(arg) > longest || bytes.IndexByte(arg, '_') >= 0 {
		return 0, false
	}
	f, err := strconv.ParseFloat(string(arg), 64)
	return f, err == nil
}

// lru executes lru tune, lru mode and lru temp_ttl.
func (e *executor) lru(req *protocol.Request) {
	args := req.Args
	switch {
	case len(args) >= 5 && protocol.IsWord(args[0], "tune"):
		e.reply(req, tuneReply(args[1:5]))
	case len(args) >= 2 && protocol.IsWord(args[0], "mode"):
		e.replyOK(req, protocol.IsWord(args[1], "flat") || protocol.IsWord(args[1], "segmented"), wrongCommand)
	case len(args) >= 2 && protocol.IsWord(args[0], "temp_ttl"):
		_, ok := protocol.Int32(args[1])
		e.replyOK(req, ok, wrongCommand)
	default:
		e.reply(req, wrongCommand)
	}
}

// tuneReply checks two percentages and two factors.
func tuneReply(args [][]byte) string {
	hot, okHot := protocol.Uint32(args[0])
	warm, okWarm := protocol.Uint32(args[1])
	hotAge, okHotAge := factor(args[2])
	warmAge, okWarmAge := factor(args[3])
	switch {
	case !okHot || !okWarm || !okHotAge || !okWarmAge:
		return wrongCommand
	case hot+warm > 80: // the sum may overflow, as in memcached
		return "ERROR hot and warm pcts must not exceed 80"
	case hotAge <= 0 || warmAge <= 0:
		return "ERROR hot/warm age factors must be greater than 0"
	}
	return "OK"
}

// lastClass is memcached's largest slab class with default settings.
const lastClass = 39

// slabs executes slabs reassign and slabs automove.
func (e *executor) slabs(req *protocol.Request) {
	args := req.Args
	switch {
	case len(args) == 3 && protocol.IsWord(args[0], "reassign"):
		from, ok := protocol.Int32(args[1])
		to, okTo := protocol.Int32(args[2])
		switch {
		case !ok || !okTo:
			e.reply(req, wrongFormat)
		case from == to:
			e.reply(req, "SAME src and dst class are identical")
		case from < 0 || from > lastClass || to < 0 || to > lastClass:
			e.reply(req, "BADCLASS invalid src or dst class id")
		default:
			e.reply(req, "NOSPARE source class has no spare pages")
		}
	case len(args) >= 2 && protocol.IsWord(args[0], "automove"):
		e.reply(req, automoveReply(args[1:]))
	default:
		e.reply(req, wrongCommand)
	}
}

// automoveReply checks the arguments of slabs automove <level>|ratio|freeratio|window.
func automoveReply(args [][]byte) string {
	var value []byte
	if len(args) > 1 {
		value = args[1]
	}
	switch what := args[0]; {
	case protocol.IsWord(what, "ratio"), protocol.IsWord(what, "freeratio"):
		if _, ok := factor(value); !ok {
			return wrongCommand
		}
	case protocol.IsWord(what, "window"):
		switch n, ok := protocol.Uint32(value); {
		case !ok:
			return wrongFormat
		case n < 3 || n > 1800:
			return "CLIENT_ERROR automove window too low or too high"
		}
	default:
		switch level, ok := protocol.Uint32(what); {
		case !ok:
			return wrongFormat
		case level > 2:
			return wrongCommand
		}
	}
	return "OK"
}

// crawler executes lru_crawler, except for dumps.
func (e *executor) crawler(req *protocol.Request) {
	args := req.Args
	is := func(n int, word string) bool { return len(args) == n && protocol.IsWord(args[0], word) }
	switch off := &e.node.noCrawler; {
	case is(2, "crawl"), is(2, "metadump"), is(2, "mgdump"):
		if off.Load() {
			e.reply(req, "CLIENT_ERROR lru crawler disabled")
			return
		}
		e.reply(req, crawlReply(args[1]))
	case is(2, "tocrawl"):
		e.replyOK(req, isNumber(args[1]), wrongFormat)
	case is(2, "sleep"):
		n, ok := protocol.Uint32(args[1])
		if ok && n > 1_000_000 {
			e.reply(req, "CLIENT_ERROR sleep must be one second or less")
			return
		}
		e.replyOK(req, ok, wrongFormat)
	case is(1, "enable"):
		// As in memcached, enabling it twice is an error.
		e.replyOK(req, off.CompareAndSwap(true, false), "ERROR failed to start lru crawler thread")
	case is(1, "disable"):
		off.Store(true)
		e.reply(req, "OK")
	default:
		e.reply(req, wrongCommand)
	}
}

// crawlReply checks the classes of lru_crawler crawl. Expired items need no crawler here.
func crawlReply(classes []byte) string {
	if string(classes) == "hash" {
		return "ERROR an unknown error happened"
	}
	switch _, some, ok := parseSlabClasses(classes); {
	case !ok:
		return "BADCLASS invalid class id"
	case !some:
		return "NOTSTARTED no items to crawl"
	}
	return "OK"
}

// extstore checks the settings of memcached's store on disk.
func (e *executor) extstore(req *protocol.Request) {
	args := req.Args
	if len(args) < 2 {
		e.reply(req, wrongCommand)
		return
	}
	ok := false
	switch what := args[0]; {
	case protocol.IsWord(what, "free_memchunks") && len(args) > 2:
		class, good := protocol.Uint32(args[1])
		ok = good && class < slabClassCount && isNumber(args[2])
	case protocol.IsWord(what, "max_frag") && !protocol.IsWord(what, "max_sleep"):
		_, ok = factor(args[1])
	default:
		for _, word := range extstoreNumbers {
			if protocol.IsWord(what, word) {
				ok = isNumber(args[1])
				break
			}
		}
	}
	e.replyOK(req, ok, wrongCommand)
}

var extstoreNumbers = []string{"item_size", "item_age", "low_ttl", "recache_rate", "compact_under", "drop_under", "max_sleep", "drop_unread"}

// shutdown stops the server, if the settings allow it, without a reply. The stop is always
// graceful.
func (e *executor) shutdown(req *protocol.Request) {
	switch {
	case !e.node.AllowShutdown:
		e.reply(req, "SERVER_ERROR: shutdown not enabled")
	case len(req.Args) == 0, len(req.Args) == 1 && protocol.IsWord(req.Args[0], "graceful"):
		e.count(req.Verb, stats.OK)
		e.stopRequested = true
		e.node.shutdownOnce.Do(func() { close(e.node.shutdown) })
	default:
		e.reply(req, "CLIENT_ERROR invalid shutdown mode")
	}
}
