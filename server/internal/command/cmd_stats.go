package command

import (
	"context"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
)

// stats executes memcached's stats. As in memcached, an argument may be abbreviated, and the first match in this order counts; only
// items, slabs, sizes and cluster must be complete. stats returns false if more replies follow.
func (e *executor) stats(req *protocol.Request) bool {
	e.tally.Flush() // include the earlier commands of this connection
	if len(req.Args) == 0 {
		e.statsReport(req, "")
		return true
	}
	switch what := req.Args[0]; {
	case protocol.IsWord(what, "reset"):
		e.node.Server.ResetStats()
		e.replyLine(req, protocol.LineReset, stats.OK)
	case protocol.IsWord(what, "detail"):
		if !e.denied(req, e.node.Denied.Dump, "CLIENT_ERROR stats detail not allowed") {
			e.statsDetail(req)
		}
	case protocol.IsWord(what, "settings"):
		e.statsReport(req, "settings")
	case protocol.IsWord(what, "cachedump"):
		return e.denied(req, e.node.Denied.Dump, "CLIENT_ERROR stats cachedump not allowed") || e.statsCachedump(req)
	case protocol.IsWord(what, "conns"):
		e.statsReport(req, "conns")
	case protocol.IsWord(what, "extstore"): // the disk tier is not memcached's
		e.statsEnd(req)
	case string(what) == "cluster":
		e.statsCluster(req)
	case string(what) == "items":
		return e.runLong(new(items), req)
	case string(what) == "slabs":
		e.statsReport(req, "slabs")
	case string(what) == "sizes":
		return e.statsSizes(req)
	default:
		e.replyLine(req, "ERROR\r\n", stats.Error)
	}
	return true
}

// items is a stats items under way. It first removes the flushed values, because clients expect stats cachedump to list what it counts.
type items struct{ sweep owner.Sweep }

func (i *items) proceed(e *executor, req *protocol.Request) bool {
	for range walkTurn {
		if !e.owner.SweepFlushed(&i.sweep, e.at.Now) {
			e.statsReport(req, "items")
			return true
		}
	}
	return false
}

func (*items) close(*executor) {}

func (e *executor) statsReport(req *protocol.Request, name string) {
	out, err := e.node.Server.AppendStats(e.out, name, e.at)
	if err != nil {
		e.fail(req, err)
		return
	}
	e.out = out
	e.statsEnd(req)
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
	switch p := &e.node.Stats.Prefixes; {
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

// statsCluster executes stats cluster, which adds up the stats of all nodes.
func (e *executor) statsCluster(req *protocol.Request) {
	node := e.node
	own, _ := node.Server.AppendStats(nil, "", e.at) // only the report items can fail
	others := node.Forwarder.Others()
	if len(others) == 0 {
		e.out = node.Server.AppendClusterStats(e.out, own, nil)
		e.count(req.Verb, stats.OK)
		return
	}
	if node.Budget.Spent() {
		e.rejectOverload(req)
		return
	}
	e.conn.SendReads() // include the earlier requests of this connection
	answers := node.Forwarder.AskForStats(others, e.conn.Lane, e.conn.Deadline())
	e.inBackground(func(ctx context.Context, _ *owner.Caller) []byte {
		sums := node.Server.AppendClusterStats(nil, own, answers(ctx))
		node.Stats.Add(protocol.VerbStats, stats.OK)
		return sums
	})
}
