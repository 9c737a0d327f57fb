package main

import (
	"math/rand/v2"
	"syscall"
	"time"
)

// outage returns how long a node is down or cut off: often its session survives that, and often not.
func outage(rng *rand.Rand) time.Duration { return between(rng, sessionTTL/10, sessionTTL*7/4) }

func killOne(r *run, rng *rand.Rand) bool {
	return r.restart(syscall.SIGKILL, outage(rng), rng.IntN(nodeCount))
}

// killAndRestart leaves the old session for the new process to end.
func killAndRestart(r *run, rng *rand.Rand) bool {
	return r.restart(syscall.SIGKILL, 0, rng.IntN(nodeCount))
}

// killAll may also damage the journal of one node, if all its durable values have a second copy.
func killAll(r *run, rng *rand.Rand) bool {
	defer r.durable.killsOfAll.Add(1)
	nodes, damages := rng.Perm(nodeCount), rng.IntN(2) == 0
	r.endDurable()
	damages = damages && r.hasAllBackups()
	r.takeDown(syscall.SIGKILL, nodes...)
	if damages {
		r.timeline.fault("the logs in the journal of %s are emptied", nodeName(nodes[0]))
		r.nodes.EmptyJournalLogs(nodes[0])
	}
	r.bringBack(0, nodes...)
	return true
}

// restartOne makes a node move its shards away, and get others back.
func restartOne(r *run, rng *rand.Rand) bool {
	return r.restart(syscall.SIGTERM, between(rng, 0, time.Second), rng.IntN(nodeCount))
}

// restartAll is a warm restart: the nodes save their values, and load them.
func restartAll(r *run, rng *rand.Rand) bool {
	return r.restart(syscall.SIGTERM, 0, rng.Perm(nodeCount)...)
}

func (r *run) restart(signal syscall.Signal, down time.Duration, nodes ...int) bool {
	r.endDurable()
	r.takeDown(signal, nodes...)
	r.bringBack(down, nodes...)
	return true
}

func (r *run) takeDown(signal syscall.Signal, nodes ...int) {
	for _, i := range nodes {
		r.timeline.fault("%s gets %s", nodeName(i), map[syscall.Signal]string{syscall.SIGKILL: "SIGKILL", syscall.SIGTERM: "SIGTERM"}[signal])
	}
	r.stopNodes(signal, nodes...)
}

func (r *run) bringBack(after time.Duration, nodes ...int) {
	if r.sleep(after) {
		r.startNodes(nodes...)
		r.awaitRecovery()
	}
}

func pauseOne(r *run, rng *rand.Rand) bool {
	i := rng.IntN(nodeCount)
	r.timeline.fault("%s is paused", nodeName(i))
	r.must(r.nodes.Nodes[i].Signal(syscall.SIGSTOP))
	r.sleep(outage(rng))
	r.must(r.nodes.Nodes[i].Signal(syscall.SIGCONT))
	r.timeline.fault("%s continues", nodeName(i))
	r.awaitRecovery()
	return true
}

// partition drops packets between nodes. Clients still reach all nodes, so they would see two owners of a shard.
func partition(r *run, rng *rand.Rand) bool {
	order := rng.Perm(nodeCount)
	a, b, c := order[0], order[1], order[2]
	doomed := r.storeDoomed(rng, a)
	for _, cut := range pick(rng,
		[][2]int{{a, b}, {b, a}, {a, c}, {c, a}},                 // a is alone
		[][2]int{{a, b}, {a, c}},                                 // a cannot send
		[][2]int{{b, a}, {c, a}},                                 // a cannot receive
		[][2]int{{a, b}, {b, a}},                                 // only c reaches both others
		[][2]int{{a, b}, {b, a}, {a, c}, {c, a}, {b, c}, {c, b}}, // each is alone
	) {
		r.timeline.fault("packets from %s to %s are dropped", nodeName(cut[0]), nodeName(cut[1]))
		r.lab.Cut(cut[0], cut[1])
	}
	doomed.delete()
	r.sleep(sessionTTL/2 + outage(rng))
	r.lab.Heal()
	r.timeline.fault("the partition ends")
	r.awaitRecovery()
	doomed.awaitGone()
	return true
}
