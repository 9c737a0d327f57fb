package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// The kinds of failed writes.
const (
	rollback    = "a rollback"
	secondTx    = "a write whose second transaction fails"
	outsideTx   = "a write through db instead of tx"
	cutAtCommit = "a connection that is cut at COMMIT"
)

// errPlanned is the error of a write that has come as far as it was meant to.
var errPlanned = errors.New("the write fails as planned")

// failingWriter does updates that return an error, whether or not they have changed the database.
func failingWriter(r *run, rng *rand.Rand) func() {
	a := pick(rng, r.apps...)
	return func() {
		t := anyTarget(rng, r.intent)
		var write client.WriteFunc
		kind := pick(rng, rollback, secondTx, outsideTx)
		switch kind {
		case rollback:
			write = r.writeAndRollBack(t.rows)
		case secondTx:
			write = r.writeTwice(t.rows)
		case outsideTx:
			t = oneRow(rng, r.unfenced)
			write = r.writeOutsideTx(t.rows[0])
		}
		r.readSome(rng, t.rows) // so that the cache has a value that it could bring back
		err := a.update(t, write)
		r.recordFailed(t.rows, kind, err, errors.Is(err, errPlanned))
		r.readSome(rng, t.rows)
	}
}

func (r *run) recordFailed(rows []*row, kind string, err error, asPlanned bool) {
	for _, row := range rows {
		row.record("the update with %s returns: %v", kind, err)
	}
	if asPlanned {
		r.figures.add("failed writes: "+kind, 1)
	} else {
		r.figures.add("errors: "+kind, 1)
	}
}

func (r *run) writeAndRollBack(rows []*row) client.WriteFunc {
	return r.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		if _, err := increment(ctx, tx, idsOf(rows)); err != nil {
			return err
		}
		return errPlanned
	})
}

// writeTwice commits one transaction, and rolls back the next. The first has checked the fence, so its COMMIT is a floor.
func (r *run) writeTwice(rows []*row) client.WriteFunc {
	return func(ctx context.Context, in client.Intents) error {
		if err := r.incrementing(r.fence, rows, secondTx)(ctx, in); err != nil {
			return err
		}
		return r.writeAndRollBack(rows)(ctx, in)
	}
}

// writeOutsideTx commits on another connection, and then rolls back its empty transaction.
//
// The fence protects that commit only while the transaction holds its lock. Schedule:
//
//	1 The transaction is lost, and the intent expires. 2 A reader raises the fence, and fills. 3 The write commits.
//
// So the rows have a family of their own, in which a commit alone is no floor. It is one if the transaction still
// answers afterwards: then no reader can have raised the fence in between.
func (r *run) writeOutsideTx(row *row) client.WriteFunc {
	return r.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		written, err := increment(ctx, r.db, []int64{row.id})
		if err != nil {
			return err
		}
		r.committed(written, outsideTx)
		if _, err := tx.ExecContext(ctx, "SELECT 1"); err != nil {
			return err
		}
		row.raise(written[row.id], outsideTx)
		return errPlanned
	})
}

// cutWriter loses its connection at COMMIT, and never learns the outcome. The auditor does.
func cutWriter(r *run, rng *rand.Rand) func() {
	a := pick(rng, r.apps...)
	cuts := map[database.Cut]string{database.CutRequest: "COMMIT is lost", database.CutAnswer: "the reply is lost", database.CutLate: "COMMIT arrives late"}
	return func() {
		proxy, err := database.NewProxy(r.postgres.Addr())
		r.must(err)
		defer proxy.Close()
		db, fence, err := openDatabase(r.postgres.DSNThrough(proxy, "postgres"))
		r.must(err)
		defer db.Close()

		t, cut := anyTarget(rng, r.intent), pick(rng, database.CutRequest, database.CutAnswer, database.CutLate)
		kind := fmt.Sprintf("%s (%s)", cutAtCommit, cuts[cut])
		r.readSome(rng, t.rows)
		proxy.Arm(cut)
		err = a.update(t, r.incrementing(fence, t.rows, kind))
		r.recordFailed(t.rows, kind, err, proxy.HasCut())
		if proxy.HasCut() {
			r.follow(rng, t.rows)
		}
	}
}
