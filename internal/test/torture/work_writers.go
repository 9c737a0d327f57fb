package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	rules "github.com/leasecache/leasecache/lease"
)

// The writes of the intent level.
const (
	updateKey = "Update"
	updateTag = "UpdateTag"
)

// target is what a write changes: one row, or all rows with a tag.
type target struct {
	rows  []*row
	byTag bool
}

func oneRow(rng *rand.Rand, f *family) target { return target{rows: []*row{pick(rng, f.rows...)}} }

func oneTag(rng *rand.Rand, f *family) target { return target{pick(rng, f.tags...), true} }

// anyTarget is mostly a row, because a write by tag locks the fence of every shard.
func anyTarget(rng *rand.Rand, f *family) target {
	if rng.IntN(8) == 0 {
		return oneTag(rng, f)
	}
	return oneRow(rng, f)
}

// update calls write under an intent on the target.
func (a *app) update(t target, write client.WriteFunc) error {
	first := t.rows[0]
	if t.byTag {
		return a.caches[first.family].UpdateTag(a.run.ctx, first.tag, write)
	}
	return a.caches[first.family].Update(a.run.ctx, first.id, write)
}

// incrementing returns a write function that increments rows in one fenced transaction. It tells the oracle of the commit
// before it returns, and so before the client tells the cache.
func (r *run) incrementing(fence *sqlfence.Fence, rows []*row, writer string) client.WriteFunc {
	return func(ctx context.Context, in client.Intents) error {
		var written versions
		err := fence.Write(func(ctx context.Context, tx sqlfence.Conn) (err error) {
			written, err = increment(ctx, tx, idsOf(rows))
			return err
		})(ctx, in)
		if err == nil {
			r.committed(written, writer)
		}
		return err
	}
}

// intentWriter writes at the intent level. At times it reads between the COMMIT and the end of the intent.
func intentWriter(r *run, rng *rand.Rand) func() {
	a := pick(rng, r.apps...)
	return func() {
		t, name := anyTarget(rng, pick(rng, r.intent, r.largeIntent)), updateKey
		if t.byTag {
			name = updateTag
		}
		err := a.update(t, func(ctx context.Context, in client.Intents) error {
			err := r.incrementing(r.fence, t.rows, name)(ctx, in)
			if err == nil && rng.IntN(4) == 0 {
				r.readSome(rng, t.rows)
			}
			return err
		})
		r.countWrite(name, err == nil)
		r.readSome(rng, t.rows)
	}
}

func (r *run) countWrite(name string, ok bool) {
	if ok {
		r.figures.add("writes: "+name, 1)
	} else {
		r.figures.add("errors: "+name, 1)
	}
}

// invalidators are the ways in which a writer at the lease level tells the cache. They report whether it has acknowledged.
var invalidators = []struct {
	name   string
	target func(*rand.Rand, *family) target
	send   func(a *app, c *rawConn, rows []*row) bool
}{
	{"Invalidate of a key", oneRow, func(a *app, _ *rawConn, rows []*row) bool {
		in := beginInvalidation(rows...)
		return in.acknowledgedUnless(a.caches[rows[0].family].Invalidate(a.run.ctx, rows[0].id), "Invalidate")
	}},
	{"InvalidateTag", oneTag, func(a *app, _ *rawConn, rows []*row) bool {
		in := beginInvalidation(rows...)
		return in.acknowledgedUnless(a.caches[rows[0].family].InvalidateTag(a.run.ctx, rows[0].tag), "InvalidateTag")
	}},
	{"raw ld", oneRow, func(_ *app, c *rawConn, rows []*row) bool { return c.invalidate("ld", rows[0].key, rows, "HD") }},
	{"raw lt", oneTag, func(_ *app, c *rawConn, rows []*row) bool { return c.invalidate("lt", rows[0].tag, rows, "HD") }},
	{"raw delete", oneRow, func(_ *app, c *rawConn, rows []*row) bool {
		return c.invalidate("delete", rows[0].key, rows, "DELETED", "NOT_FOUND")
	}},
}

func (in invalidation) acknowledgedUnless(err error, reason string) bool {
	if err == nil {
		in.acknowledged(reason)
	}
	return err == nil
}

func leaseWrites() (figures []string) {
	for _, way := range invalidators {
		figures = append(figures, "writes: "+way.name)
	}
	return figures
}

// leaseWriter writes at the lease level: it commits, and then invalidates.
func leaseWriter(r *run, rng *rand.Rand) func() {
	a, conns := pick(rng, r.apps...), r.dialAll()
	return func() {
		way := pick(rng, invalidators...)
		rows := way.target(rng, pick(rng, r.lease, r.largeLease)).rows
		written, err := increment(r.ctx, r.db, idsOf(rows))
		r.committed(written, "a writer that then sends "+way.name)
		acknowledged := way.send(a, pick(rng, conns...), rows) // after an error too: the write may be committed
		r.countWrite(way.name, err == nil && acknowledged)
		r.readSome(rng, rows)
	}
}

const flushOfPrefix = "lp"

// prefixFlusher changes the rows whose keys share some digits, and flushes that prefix.
func prefixFlusher(r *run, rng *rand.Rand) func() {
	conns := r.dialAll()
	return func() {
		f := pick(rng, r.lease, r.largeLease)
		prefix := pick(rng, f.rows...).key[:len(f.name)+3]
		rows := slices.DeleteFunc(slices.Clone(f.rows), func(row *row) bool { return !strings.HasPrefix(row.key, prefix) })
		written, err := increment(r.ctx, r.db, idsOf(rows))
		r.committed(written, "a writer that then flushes "+prefix)
		r.countWrite(flushOfPrefix, pick(rng, conns...).invalidate("lp", prefix, rows, "HD") && err == nil)
		r.readSome(rng, rows)
	}
}

const flushOfManyPrefixes = "lp, more than a shard remembers"

// manyPrefixFlusher flushes the keys of changed rows as prefixes, and then so many others that the shards merge their floors. A reader
// that has loaded the rows before the change fills them only after all of that.
func manyPrefixFlusher(r *run, rng *rand.Rand) func() {
	conns := r.dialAll()
	return func() {
		c, f := pick(rng, conns...), pick(rng, r.lease, r.largeLease)
		first := rng.IntN(f.count - 16)
		rows := f.rows[first : first+16]
		c.flushPrefixes(keysOf(rows[:8]), rows[:8]) // so that these have no value, and get leases
		leases := c.leaseGet(rows)
		loaded := r.loadLeased(leases)
		written, err := increment(r.ctx, r.db, idsOf(rows))
		r.committed(written, "a writer that then flushes many prefixes")
		ok := c.flushUntilAcknowledged(keysOf(rows), rows) && err == nil
		// The longer ones are merged before the keys. The shorter ones are never alike, so the keys are merged.
		others, stem := make([]string, rules.ExactPrefixFloors), pick(rng, "~", "some:other:prefix:")
		for i := range others {
			others[i] = fmt.Sprintf("%s%03d", stem, i)
		}
		for some := range slices.Chunk(others, 16) {
			ok = ok && c.flushUntilAcknowledged(some, nil)
		}
		r.countWrite(flushOfManyPrefixes, ok)
		c.fill(leases, loaded)
		c.get(rows)
	}
}

// flushUntilAcknowledged returns false only at the end of the run. On a busy machine, a long series of flushes nearly always
// meets a fault.
func (c *rawConn) flushUntilAcknowledged(prefixes []string, rows []*row) bool {
	for !c.flushPrefixes(prefixes, rows) {
		if !c.run.sleep(100 * time.Millisecond) {
			return false
		}
	}
	return true
}

// bypassingWriter breaks the rules: it changes rows of the intent level, and tells the cache nothing.
func bypassingWriter(r *run, rng *rand.Rand) func() {
	return func() {
		const name = "a writer that bypasses the cache"
		written, err := increment(r.ctx, r.db, idsOf(oneRow(rng, r.intent).rows))
		r.committed(written, name)
		r.countWrite(name, err == nil)
	}
}
