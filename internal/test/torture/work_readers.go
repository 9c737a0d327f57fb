package main

import "math/rand/v2"

// typedReader reads the small rows, and now and then any other one.
func typedReader(r *run, rng *rand.Rand) func() {
	a := pick(rng, r.apps...)
	return func() {
		for range 8 {
			a.read(pick(rng, pick(rng, r.intent, r.lease).rows...))
		}
		a.read(pick(rng, pick(rng, r.unfenced, r.largeIntent, r.largeLease).rows...))
	}
}

const valueWithParts = "a value with parts"

// pageReader reads rows of all kinds of writers through values that were made from theirs.
func pageReader(r *run, rng *rand.Rand) func() {
	return func() {
		a := pick(rng, r.apps...)
		a.readFrom(pick(rng, a.pages, a.books), valueWithParts, pick(rng, pick(rng, r.intent, r.lease, r.followed, r.followedByTag).rows...))
	}
}

// rawReader reads the small rows at any node, by lg or by get.
func rawReader(r *run, rng *rand.Rand) func() {
	conns := r.dialAll()
	return func() {
		rows := make([]*row, 16)
		for i := range rows {
			rows[i] = pick(rng, pick(rng, r.intent, r.intent, r.lease, r.lease, r.unfenced).rows...)
		}
		c := pick(rng, conns...)
		pick(rng, c.readThrough, c.get)(rows)
	}
}

// largeReader reads the large rows in a circle. Each has left the memory when its turn comes again, so it is read from disk.
func largeReader(r *run, rng *rand.Rand) func() {
	conns, next := r.dialAll(), 0
	return func() {
		var rows []*row
		for range 16 {
			rows = append(rows, r.largeIntent.rows[next%r.largeIntent.count], r.largeLease.rows[next%r.largeLease.count])
			next++
		}
		pick(rng, conns...).readThrough(rows)
	}
}
