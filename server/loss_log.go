package server

import (
	"log/slog"
	"sync"
	"time"

	"github.com/leasecache/leasecache/server/owner"
)

// lossLog sums up lost values, because a node that stops moves hundreds of shards.
type lossLog struct {
	log *slog.Logger

	mu     sync.Mutex
	totals [owner.Losses]uint64
	counts [owner.Losses]int // that are not logged yet
	timer  *time.Timer       // nil if there is nothing to log
	logged time.Time
}

const (
	lossDelay = 2 * time.Second
	lossPause = time.Minute
)

var lossLines = [owner.Losses]struct{ message, unit, cure string }{
	owner.NoRoom: {"values were lost: this node had no room for the shards that moved here, and evicted them", "values",
		"a restart of one of N nodes needs at least 1/N of each node's memory free; add memory or a disk tier, or restart all nodes at once"},
	owner.TooLarge: {"values were lost: those above 2 MiB skip the disk tier, moves and restarts", "values", "store smaller values"},
	owner.CutShort: {"values were lost: shards have moved before all their values were sent", "shards",
		"run `leasectl drain --wait` before a stop, or raise --drain-timeout or --move-rate"},
	owner.Late: {"values were lost: they changed during a move, and did not reach the next owner in time", "values",
		"check the network and the load of that node, or move shards while clients store less"},
	owner.ByFlush: {"values were lost: shards have moved during a flush, or before a delayed one", "shards",
		"wait for a delayed flush_all before a move"},
}

func (l *lossLog) add(how owner.Loss, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.totals[how] += uint64(n)
	l.counts[how] += n
	if l.timer == nil {
		l.timer = time.AfterFunc(max(lossDelay, lossPause-time.Since(l.logged)), l.flush)
	}
}

func (l *lossLog) sinceStart() [owner.Losses]uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.totals
}

func (l *lossLog) flush() {
	l.mu.Lock()
	counts := l.counts
	if l.timer != nil {
		l.timer.Stop()
	}
	l.counts, l.timer, l.logged = [owner.Losses]int{}, nil, time.Now()
	l.mu.Unlock()
	for how, line := range lossLines {
		if counts[how] > 0 {
			l.log.Warn(line.message, line.unit, counts[how], "cure", line.cure)
		}
	}
}
