package experiment

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/test/bench/load"
	"github.com/leasecache/leasecache/internal/test/bench/target"
)

const batchesPerSecond, batchReads, batchWrites = 100, 100, 10

// steady is a load that outlasts restarts. Each batch has its own connection, so one that waits for a shard delays no other.
type steady struct {
	via         atomic.Pointer[target.Server] // nil ends the load
	firstSecond chan struct{}                 // closed when its batches are sent
	running     sync.WaitGroup
	batches     []*steadyBatch // to be read after stop
}

type steadyBatch struct {
	load.Replayed               // zero if the reads failed
	took          time.Duration // from when they were due
	fault         error         // other than SERVER_ERROR
}

// startSteady reads so many keys in turn, and stores new ones.
func startSteady(s *target.Server, keys uint32) *steady {
	l := &steady{firstSecond: make(chan struct{})}
	l.via.Store(s)
	l.running.Go(func() {
		underWay := make(chan struct{}, batchesPerSecond)
		for n, due := uint32(0), time.Now(); ; n, due = n+1, due.Add(time.Second/batchesPerSecond) {
			time.Sleep(time.Until(due))
			s, batch := l.via.Load(), &steadyBatch{}
			if s == nil {
				return
			}
			l.batches = append(l.batches, batch)
			if n == batchesPerSecond {
				close(l.firstSecond)
			}
			select {
			case underWay <- struct{}{}:
				l.running.Go(func() {
					batch.send(s, n, keys, due)
					<-underWay
				})
			default: // the cluster is a second behind: the batch has failed
			}
		}
	})
	return l
}

func (b *steadyBatch) send(s *target.Server, n, keys uint32, due time.Time) {
	stride, fresh := keys/batchReads, keys+n*batchWrites
	read, readErr := load.Probe(s.Addr, load.Classic, span(n%stride, keys, stride, rowSize))
	b.Replayed, b.took = read, time.Since(due)
	_, writeErr := load.Replay(s.Addr, load.Classic, span(fresh, fresh+batchWrites, 1, usualSize), 0)
	for _, err := range []error{readErr, writeErr} {
		if !errors.Is(err, load.ErrServer) {
			b.fault = errors.Join(b.fault, err)
		}
	}
}

func (l *steady) stop() {
	l.via.Store(nil)
	l.running.Wait()
}
