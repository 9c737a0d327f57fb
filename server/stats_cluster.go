package server

import (
	"bytes"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/protocol"
)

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

// statsSum adds up the stats of nodes.
type statsSum struct {
	names []string // in the order of the first reply
	sums  map[string]uint64
}

// add adds the stats of a node. It ignores names of later versions.
func (p *statsSum) add(stats []byte) {
	if p.sums == nil {
		p.sums = map[string]uint64{}
	}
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

// AppendClusterStats begins with the number of nodes that replied, and the names of the others.
func (commandHost) AppendClusterStats(dst, own []byte, others map[string][]byte) []byte {
	var p statsSum
	var silent []string
	p.add(own)
	for _, node := range slices.Sorted(maps.Keys(others)) {
		p.add(others[node])
		if others[node] == nil {
			silent = append(silent, node)
		}
	}
	dst = protocol.AppendStat(dst, "nodes", strconv.Itoa(1+len(others)))
	dst = protocol.AppendStat(dst, "nodes_answered", strconv.Itoa(1+len(others)-len(silent)))
	if len(silent) > 0 {
		dst = protocol.AppendStat(dst, "not_answered", strings.Join(silent, ","))
	}
	for _, name := range p.names {
		dst = protocol.AppendStat(dst, name, strconv.FormatUint(p.sums[name], 10))
	}
	return append(dst, protocol.LineEnd...)
}
