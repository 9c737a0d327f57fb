package server

import (
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
)

// stats executes memcached's stats. The general statistics are in stats_general.go, and each
// argument has its own file. As in memcached, an argument may be abbreviated, and the first
// match in this order counts; only items, slabs, sizes and cluster must be complete. stats
// returns false if more replies follow.
func (e *executor) stats(req *protocol.Request) bool {
	e.tally.Flush() // include the earlier commands of this connection
	if len(req.Args) == 0 {
		e.statsGeneral()
		e.statsEnd(req)
		return true
	}
	var err error
	switch what := req.Args[0]; {
	case protocol.IsWord(what, "reset"):
		e.srv.resetStats()
		e.replyLine(req, protocol.LineReset, stats.OK)
		return true
	case protocol.IsWord(what, "detail"):
		if !e.denied(req, e.srv.cfg.Denied.Dump, "CLIENT_ERROR stats detail not allowed") {
			e.statsDetail(req)
		}
		return true
	case protocol.IsWord(what, "settings"):
		e.statsSettings()
	case protocol.IsWord(what, "cachedump"):
		return e.denied(req, e.srv.cfg.Denied.Dump, "CLIENT_ERROR stats cachedump not allowed") || e.statsCachedump(req)
	case protocol.IsWord(what, "conns"):
		e.statsConns()
	case protocol.IsWord(what, "extstore"):
		// This server stores nothing on disk.
	case string(what) == "cluster":
		e.statsCluster(req)
		return true
	case string(what) == "items":
		err = e.statsItems()
	case string(what) == "slabs":
		e.statsSlabs()
	case string(what) == "sizes":
		return e.statsSizes(req)
	default:
		e.replyLine(req, "ERROR\r\n", stats.Error)
		return true
	}
	if err != nil {
		e.fail(req, err)
		return true
	}
	e.statsEnd(req)
	return true
}

func (e *executor) statsEnd(req *protocol.Request) {
	e.out = append(e.out, protocol.LineEnd...)
	e.count(req.Verb, stats.OK)
}

func (e *executor) statsDetail(req *protocol.Request) {
	var what []byte
	if len(req.Args) > 1 {
		what = req.Args[1]
	}
	switch p := &e.srv.stats.Prefixes; {
	case protocol.IsWord(what, "on"):
		p.Switch(true)
		e.replyLine(req, protocol.LineOK, stats.OK)
	case protocol.IsWord(what, "off"):
		p.Switch(false)
		e.replyLine(req, protocol.LineOK, stats.OK)
	case protocol.IsWord(what, "dump"):
		e.out = p.Append(e.out)
		e.statsEnd(req)
	default:
		e.replyLine(req, "CLIENT_ERROR usage: stats detail on|off|dump\r\n", stats.Error)
	}
}
