package main

import (
	"math/rand/v2"
	"strconv"
)

const movedValues = "values that moved with their shards"

// statistics returns a workload with one worker for each node. It adds up the counters of the node's processes, because
// only a node knows whether a hit came from disk. What a process counts after the last poll is lost.
func statistics() func(*run, *rand.Rand) func() {
	nodes := 0
	return func(r *run, _ *rand.Rand) func() {
		conn, last := r.dial(nodes), counts{}
		nodes++
		return func() {
			now, ok := conn.stats()
			if !ok {
				return
			}
			if now["pid"] != last["pid"] {
				last = counts{}
			}
			grown := func(name string) int64 { return now[name] - last[name] }
			r.figures.add(diskHits, grown("disk_hits"))
			r.figures.add(memoryHits, grown("lease_hits")+grown("get_hits")-grown("disk_hits"))
			r.figures.add(movedValues, grown("move_values_received"))
			last = now
		}
	}
}

// stats returns the integers among the replies to stats.
func (c *rawConn) stats() (counts, bool) {
	if !c.send([]byte("stats\r\n")) {
		return nil, false
	}
	found := counts{}
	for {
		reply, ok := c.receive("STAT", "END")
		if !ok || reply.Code() != "STAT" {
			return found, ok && reply.Code() == "END"
		}
		if n, err := strconv.ParseInt(reply.Words[len(reply.Words)-1], 10, 64); err == nil {
			found[reply.Words[1]] = n
		}
	}
}
