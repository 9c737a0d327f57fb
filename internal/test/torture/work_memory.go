package main

import (
	"context"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/client"
)

// The figures of the holders that read through the connector.
const (
	spinningHits       = "cached queries: hits of spinning readers"
	spinningMemoryHits = "cached queries: hits of spinning readers, from memory"
	spinningPaused     = "cached queries: writes beside a paused reader"
)

// spinningReaders returns a function that surrounds a write. Meanwhile, two processes read its row without pause, so they keep their leases.
func spinningReaders(r *run, rng *rand.Rand) func(changed *row, write func()) {
	holders := [cachedWays]*holder{r.startHolder(), r.startHolder()}
	read := func(row *row, spin bool) {
		for way, h := range holders {
			reply := h.ask(row, holderRequest{ID: row.id, Query: true, Spin: spin, Way: way})
			r.figures.add(spinningHits, reply.Hits)
			r.figures.add(spinningMemoryHits, reply.Copies)
		}
	}
	return func(changed *row, write func()) {
		r.readUntil(spinningMemoryHits, func() { read(changed, false) })
		read(changed, true)
		r.sleep(5 * time.Millisecond)
		if rng.IntN(3) == 0 {
			r.must(holders[rng.IntN(cachedWays)].cmd.Process.Signal(syscall.SIGSTOP))
			r.figures.add(spinningPaused, 1)
		}
		write()
		read(changed, false)
	}
}

// queryReader is the connector of a holder's process.
type queryReader struct {
	ends *frontEnds
	stop context.CancelFunc // ends the spinning
}

func newQueryReader(c *client.Client, dsn string) (*queryReader, error) {
	ends, err := openFrontEnds(c, dsn)
	return &queryReader{ends, func() {}}, err
}

// read returns nil after an error. With spin, it goes on reading until the next call.
func (q *queryReader) read(row *row, way int, spin bool) []byte {
	query := func() ([]byte, error) { return q.ends.read(context.Background(), way, row) }
	value, err := query()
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
	return value
}
