package main

import (
	"context"
	"database/sql"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
)

// The figures of the holders that read through the connector.
const (
	spinningHits       = "cached queries: hits of spinning readers"
	spinningMemoryHits = "cached queries: hits of spinning readers, from memory"
	spinningPaused     = "cached queries: writes beside a paused reader"
)

// spinningReaders returns a function that surrounds a write. Meanwhile, two processes read its row without pause, so they keep their leases.
func spinningReaders(r *run, rng *rand.Rand) func(changed *row, write func()) {
	holders := []*holder{r.startHolder(), r.startHolder()}
	read := func(row *row, spin bool) {
		for _, h := range holders {
			reply := h.ask(row, holderRequest{ID: row.id, Query: true, Spin: spin})
			r.figures.add(spinningHits, reply.Hits)
			r.figures.add(spinningMemoryHits, reply.Copies)
		}
	}
	return func(changed *row, write func()) {
		r.readUntil(spinningMemoryHits, func() { read(changed, false) })
		read(changed, true)
		r.sleep(5 * time.Millisecond)
		if rng.IntN(3) == 0 {
			r.must(holders[0].cmd.Process.Signal(syscall.SIGSTOP))
			r.figures.add(spinningPaused, 1)
		}
		write()
		read(changed, false)
	}
}

// queryReader is the connector of a holder's process.
type queryReader struct {
	db   *sql.DB
	stop context.CancelFunc // ends the spinning
}

func newQueryReader(c *client.Client, dsn string) (*queryReader, error) {
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	return &queryReader{sql.OpenDB(sqlcache.Connector(c, stdlib.GetConnector(*config), sqlcache.Options{})), func() {}}, nil
}

// read returns nil after an error. With spin, it goes on reading until the next call.
func (q *queryReader) read(row *row, spin bool) []byte {
	query := func() (versions, error) {
		return scanVersions(q.db.Query(queriesOfARow[row.id%int64(len(queriesOfARow))], row.id))
	}
	found, err := query()
	q.stop()
	if spin {
		var spinning context.Context
		spinning, q.stop = context.WithTimeout(context.Background(), time.Second)
		go func() {
			for spinning.Err() == nil {
				_, _ = query() // errors are expected during faults
			}
		}()
	}
	if err != nil {
		return nil
	}
	return row.value(found[row.id])
}
