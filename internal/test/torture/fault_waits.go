package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// Plain requests that a node cannot execute at once. Each has a new key, so they need no oracle.

// hangUploads uses up the memory for the connections of a node, and deletes a key while its store waits there.
func hangUploads(r *run, rng *rand.Rand) bool {
	const uploads, size = 450, 32000
	i, key := rng.IntN(nodeCount), fmt.Sprint("late:", rng.Uint64())
	m, err := process.ReadMap(r.listen[i])
	if err != nil || len(m.Owners) != shards {
		return false
	}
	i = int(m.Owners[shard.Of([]byte(key), shards)]) // the map has the nodes in the order of their names
	if i < 0 {
		return false
	}
	r.timeline.fault("uploads hang at %s", nodeName(i))
	// begin returns when the node has seen the head of a store.
	begin := func(key string, sent int) (*rawConn, bool) {
		c := r.dial(i)
		return c, c.ask(fmt.Sprintf("mn\r\nset %s 0 0 %d\r\n%s", key, size, strings.Repeat("o", sent)), "MN").Code() == "MN"
	}
	hung := make([]*rawConn, uploads)
	// One after another, the uploads could take so long to begin that the node would close the first ones as stalled.
	var begun sync.WaitGroup
	for n := range hung {
		begun.Go(func() { hung[n], _ = begin("hung", size/4) })
	}
	begun.Wait()
	late, seen := begin(key, size)
	defer late.Close()
	r.sleep(500 * time.Millisecond)
	other := r.dial(rng.IntN(nodeCount))
	defer other.Close()
	overtook := other.ask("delete "+key, "DELETED", "NOT_FOUND").Code() == "NOT_FOUND"
	for _, c := range hung {
		c.Close()
	}
	_, answered := late.receive("STORED", "NOT_STORED")
	happened := seen && overtook && answered
	if happened && other.ask("mg "+key, "HD", "EN").Code() == "HD" {
		r.failf("a store that waited at %s has brought back %s after its delete", nodeName(i), key)
	}
	return happened
}

// doomedKeys are filled before a partition, and deleted with noreply in it. Their tag shows even after a move that they
// are no plain values, which would be spared if they were so young.
type doomedKeys struct {
	conn *rawConn
	keys []string
}

func (r *run) storeDoomed(rng *rand.Rand, node int) doomedKeys {
	d := doomedKeys{conn: r.dial(node)}
	for range 16 {
		key := fmt.Sprint("doomed:", rng.Uint64())
		token, granted := d.conn.ask("lg "+key, "LE", "WT", "QU").Flag("L")
		if granted && d.conn.ask("ls "+key+" 1 Gdoomed L"+token+"\r\nx", "HD", "NS").Code() == "HD" {
			d.keys = append(d.keys, key)
		}
	}
	return d
}

func (d *doomedKeys) delete() {
	var requests []byte
	for _, key := range d.keys {
		requests = fmt.Appendf(requests, "delete %s noreply\r\n", key)
	}
	if !d.conn.send(requests) {
		d.keys = nil
	}
}

// awaitGone fails the run if the node does not repeat the deletes that it could not forward.
func (d *doomedKeys) awaitGone() {
	defer d.conn.Close()
	if d.conn.ask("mn", "MN").Code() != "MN" {
		return
	}
	r, end := d.conn.run, time.Now().Add(15*time.Second)
	for _, key := range d.keys {
		for d.conn.ask("mg "+key, "HD", "EN").Code() == "HD" && r.sleep(100*time.Millisecond) {
			if time.Now().After(end) {
				r.failf("%s is still served, although %s got its delete during the partition", key, d.conn.node)
				return
			}
		}
	}
}
