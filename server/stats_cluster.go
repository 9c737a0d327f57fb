package server

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
)

// stats cluster requests the stats of every node of the map and returns sums. It names the
// nodes that do not reply within the time for forwarded requests.

// inCluster has all names of stats, and whether stats cluster returns the sum. Some sums would
// be meaningless, such as those of versions and process numbers.
var inCluster = func() map[string]bool {
	names := map[string]bool{
		"pid": false, "uptime": false, "time": false, "version": false, "pointer_size": false,
		"rusage_user": false, "rusage_system": false, "accepting_conns": false,

		"max_connections": true, "curr_connections": true, "connection_structures": true,
		"store_no_memory": true, "limit_maxbytes": true, "listen_disabled_num": true,
		"time_in_listen_disabled_us": true, "threads": true, "hash_bytes": true, "malloc_fails": true,
		"log_watchers": true, "bytes": true, "curr_items": true, "lrutail_reflocked": true,
		"memory_used": true, "lease_live": true, "lease_parked": true, "intent_open": true, "doubt_keys": true,
		"disk_limit_bytes": true, "disk_bytes": true, "disk_rows": true,
	}
	for _, name := range statCounterNames {
		names[name] = true // since the last stats reset of each node
	}
	return names
}()

// statsRequest is the only form of stats that nodes accept from each other.
const statsRequest = "stats\r\n"

func forNodes(req *protocol.Request) bool {
	return route.To(req.Verb) != route.Here || req.Verb == protocol.VerbStats && len(req.Args) == 0
}

func (e *executor) statsCluster(req *protocol.Request) {
	p := &statsPoll{}
	from := len(e.out)
	e.statsGeneral()
	p.add(e.out[from:])
	e.out = e.out[:from]
	others := e.srv.otherNodes()
	if len(others) == 0 {
		e.out = p.reply(e.out)
		e.count(req.Verb, stats.OK)
		return
	}
	if e.srv.budget.Spent() {
		e.rejectOverload(req)
		return
	}
	e.sendReadBatch() // include the earlier requests of this connection
	answers := e.srv.askForStats(others, e.lane, e.deadline(req))
	srv, verb := e.srv, req.Verb
	e.inBackground(func(ctx context.Context, _ *owner.Caller) []byte {
		all := answers(ctx)
		for _, node := range others {
			if stats, ok := all[node]; ok {
				p.add(stats)
			} else {
				p.silent = append(p.silent, node)
			}
		}
		srv.stats.Add(verb, stats.OK)
		return p.reply(nil)
	})
}

// otherNodes returns all other nodes of the map, also those without shards: they may have
// clients.
func (s *Server) otherNodes() (ids []string) {
	m := s.routes.Map()
	if m == nil || s.cfg.Peers == nil {
		return nil
	}
	for _, n := range m.Nodes {
		if n.ID != s.cfg.Keeper.Node() {
			ids = append(ids, n.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// statsPoll collects the stats of all nodes.
type statsPoll struct {
	names    []string // in the order of the first reply
	sums     map[string]uint64
	answered int
	silent   []string // nodes without a reply
}

// add adds the stats of a node. It ignores names of later versions.
func (p *statsPoll) add(stats []byte) {
	if p.sums == nil {
		p.sums = map[string]uint64{}
	}
	p.answered++
	for line := range bytes.Lines(stats) {
		words := bytes.Fields(line)
		if len(words) != 3 || string(words[0]) != "STAT" || !inCluster[string(words[1])] {
			continue
		}
		n, err := strconv.ParseUint(string(words[2]), 10, 64)
		if err != nil {
			continue
		}
		name := string(words[1])
		if _, known := p.sums[name]; !known {
			p.names = append(p.names, name)
		}
		p.sums[name] += n
	}
}

// askForStats requests the stats of some nodes. The result waits for them, and leaves out the nodes that do not reply.
func (s *Server) askForStats(nodes []string, lane int, deadline time.Time) func(context.Context) map[string][]byte {
	var asked []question
	for _, node := range nodes {
		asked = append(asked, s.ask(node, lane, deadline, []byte(statsRequest)))
	}
	return func(ctx context.Context) map[string][]byte {
		all := map[string][]byte{}
		for _, q := range asked {
			if reply, _ := q.await(ctx).done(); bytes.HasSuffix(reply, []byte(protocol.LineEnd)) {
				all[q.node] = reply
			}
		}
		return all
	}
}

// reply begins with the number of nodes that replied, and the names of the others.
func (p *statsPoll) reply(dst []byte) []byte {
	dst = protocol.AppendStat(dst, "nodes", strconv.Itoa(p.answered+len(p.silent)))
	dst = protocol.AppendStat(dst, "nodes_answered", strconv.Itoa(p.answered))
	if len(p.silent) > 0 {
		dst = protocol.AppendStat(dst, "not_answered", strings.Join(p.silent, ","))
	}
	for _, name := range p.names {
		dst = protocol.AppendStat(dst, name, strconv.FormatUint(p.sums[name], 10))
	}
	return append(dst, protocol.LineEnd...)
}
