package experiment

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/report"
	"github.com/leasecache/leasecache/internal/test/bench/target"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

// cluster starts three nodes on the server core. Their ids are their places.
func (b *Bench) cluster(ctx context.Context, k *target.Kind, shards int, memory int64, more ...string) (nodes []*target.Server) {
	for i := range 3 {
		flags := []string{"--node-id", strconv.Itoa(i), "--shards", strconv.Itoa(shards)}
		if i > 0 {
			flags = append(flags, "--join", nodes[0].Peers)
		}
		nodes = append(nodes, b.start(ctx, k, target.Options{Memory: memory, Notes: true, Core: b.Cores.Server, Flags: append(flags, more...)}))
	}
	for _, s := range nodes {
		awaitReady(ctx, s)
	}
	awaitBalance(ctx, nodes[0], shards)
	return nodes
}

func awaitReady(ctx context.Context, s *target.Server) {
	await(ctx, "/readyz", func() bool { return s.Admin(ctx, "/readyz", nil, nil) == nil })
}

func awaitBalance(ctx context.Context, s *target.Server, shards int) {
	await(ctx, "three voters with equal shares", func() bool {
		var all api.Nodes
		ok(s.Admin(ctx, api.PathNodes, nil, &all))
		return len(all.Nodes) == 3 && !slices.ContainsFunc(all.Nodes, func(n api.Node) bool { return !n.Votes || int(n.Shards) < shards/3 })
	})
}

// rolling restarts three nodes in turn, as docs/operate/cluster.md says, while keys are read and written. The next node
// stops as soon as the previous one is ready, and the client always uses a node that is not stopping. An error or a delay of one
// second counts as a miss for all reads of a batch.
func rolling(ctx context.Context, b *Bench) {
	shards := b.Scale.Shards
	nodes := b.cluster(ctx, b.Kinds[0], shards, 3*b.Scale.NodeBytes)
	keys := uint32(3*b.Scale.NodeBytes/rowSize) / batchReads * batchReads
	fill(nodes[0], load.Workload{Keys: keys, Size: rowSize})
	l := startSteady(nodes[2], keys)
	defer l.stop()
	<-l.firstSecond
	p, began := report.Point{Case: report.Rolling, Server: nodes[0].Name}, time.Now()
	for i, s := range nodes {
		l.via.Store(nodes[(i+2)%3])
		ok(s.Restart(ctx, syscall.SIGTERM, func() {}))
		awaitReady(ctx, s)
	}
	awaitBalance(ctx, nodes[0], shards)
	p.Add(report.Took, micros(time.Since(began)))
	time.Sleep(time.Second)
	l.stop()
	hits, failed, slowest := make([]int, len(l.batches)), 0, time.Duration(0)
	for i, batch := range l.batches {
		ok(batch.fault)
		if batch.took < time.Second {
			hits[i] = batch.Hits
		}
		failed, slowest = failed+batchReads-batch.Requests, max(slowest, batch.took)
	}
	const reads = batchesPerSecond * batchReads
	p.Add(report.HitsBefore, float64(leastSum(hits[:batchesPerSecond], batchesPerSecond))/reads)
	p.Add(report.HitsWorst, float64(leastSum(hits, batchesPerSecond))/reads)
	p.Add(report.Hits, hitRatio(must(load.Probe(nodes[0].Addr, load.Classic, span(0, keys, 7, rowSize)))))
	p.Add(report.Held, float64(keys)*rowSize)
	p.Add(report.Failed, float64(failed))
	p.Add(report.Max, micros(slowest))
	b.add(p)
}

// leastSum returns the smallest sum of n counts in a row.
func leastSum(counts []int, n int) (least int) {
	sum := 0
	for i, c := range counts {
		sum += c
		if i < n {
			least = sum
		} else {
			sum -= counts[i-n]
			least = min(least, sum)
		}
	}
	return least
}

// move sends a shard away from a node and back, while another shard of that node is read. With four shards on three nodes
// both places are balanced, so nothing else moves. The time counts from the command until the shard has its new owner. The other
// two nodes share the load core with the generator, which sleeps between requests, and has real-time priority if it runs as root.
func move(ctx context.Context, b *Bench) {
	const shards, rate = 4, 10_000
	nodes := b.cluster(ctx, b.Kinds[0], shards, 2*shards*b.Scale.NodeBytes)
	owner := func(id int) int {
		var all api.Owners
		ok(nodes[0].Admin(ctx, api.PathOwners, nil, &all))
		return must(strconv.Atoi(all.Shards[id].Node))
	}
	var owned [3][]int
	for id := range shards {
		at := owner(id)
		owned[at] = append(owned[at], id)
	}
	home := slices.IndexFunc(owned[:], func(ids []int) bool { return len(ids) == 2 })
	s, moves, stays := nodes[home], owned[home][0], owned[home][1]
	store := func(id int, keys, size uint32) load.Workload {
		w := load.Workload{Conns: 50, Keys: keys, Size: size}
		for k := uint32(0); len(w.Among) < int(keys); k++ {
			if shard.Of(load.AppendKey(nil, k), shards) == shard.ID(id) {
				w.Among = append(w.Among, k)
			}
		}
		fill(s, w)
		return w
	}
	moving, others := store(moves, uint32(b.Scale.NodeBytes/rowSize), rowSize), store(stays, b.Scale.Items/10, usualSize)
	moving.InTurn, moving.Sleeps, others.Sleeps = true, true, true
	var peers []*target.Server // as on other machines, they do not share the core of the measured node
	for _, n := range nodes {
		if n != s {
			ok(n.RunInBackground(b.Cores.Load))
			peers = append(peers, n)
		}
	}
	used := func() usage { return b.usage(must(s.CPU()), peers...) }
	points := []report.Point{{Case: report.Sender, Server: s.Name}, {Case: report.Receiver, Server: s.Name}}
	for round := range 2 * b.Scale.Rounds {
		p, to := &points[round%2], (home+1-round%2)%3
		before := must(b.connect(s, others).RunOpen(rate, b.Scale.Warm, b.Scale.Measure, func() {}))
		p.Add(report.P99Before, micros(before.Latency.Percentile(99)))
		g, from := b.connect(s, others), used()
		moved := make(chan error, 1)
		go func() {
			moved <- s.Admin(ctx, api.PathMove, api.MoveRequest{Shard: uint32(moves), Node: strconv.Itoa(to)}, nil)
		}()
		during := must(g.RunOpenUntil(rate, time.Millisecond, func() bool { return len(moved) > 0 }))
		ok(<-moved)
		p.Add(report.Took, micros(used().since(p, from)))
		p.Add(report.Moved, float64(moving.Keys)*(load.KeyLen+rowSize))
		percentiles(p, during.Latency)
		if owner(moves) != to || owner(stays) != home {
			ok(fmt.Errorf("shard %d did not move, or shard %d did", moves, stays))
		}
		must(b.connect(nodes[to], moving).RunKeys(int(moving.Keys))) // fails if values were lost
	}
	b.add(points...)
}
