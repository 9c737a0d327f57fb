package journal

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
)

// Pebble compacts only as new writes arrive, and keeps its logs for reuse. So without Shrink, deleted rows keep their disk space.

const (
	// After a shrink, Shrink does nothing for restFactor times as long as the shrink took, but at most
	// for longestRest.
	restFactor  = 10
	longestRest = 2 * time.Minute

	// retryShrinkAfter keeps Budget from repeating a failed shrink in a tight loop.
	retryShrinkAfter = time.Second
)

// shrinker is the state of the background goroutine that gives disk space back.
type shrinker struct {
	ctx     context.Context // cancelled by Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	// isRunning is set while the goroutine runs. The goroutine owns the fields below for that time, and
	// the DB's caller owns them otherwise.
	isRunning  atomic.Bool
	nextCommit uint64    // the first commit that no successful shrink has covered
	restUntil  time.Time // see restFactor
}

// Shrink rewrites the files of the journal in the background if they take more than limit bytes, and if
// the volume has room for that. rowBytes is about the size of the live rows. Call it every few seconds.
func (d *DB) Shrink(rowBytes, limit int64) {
	if s := &d.shrinker; d.Budget(rowBytes).CanShrink && !s.isRunning.Load() && !time.Now().Before(s.restUntil) {
		d.startShrink(limit)
	}
}

// startShrink runs shrink in the background, and reports whether it has started it. It does nothing if
// a shrink is running, or if there was no commit since the last one.
func (d *DB) startShrink(limit int64) bool {
	s, commit := &d.shrinker, d.commit
	if s.isRunning.Load() || commit < s.nextCommit {
		return false
	}
	s.isRunning.Store(true)
	s.running.Go(func() {
		defer s.isRunning.Store(false)
		start := time.Now()
		switch err := d.shrink(s.ctx, limit); {
		case err == nil:
			s.nextCommit = commit + 1
		case s.ctx.Err() == nil:
			d.config.Log.Warn("cannot give the journal's disk space back", "error", err.Error()) // without its stack
			_ = nap.Sleep(s.ctx, retryShrinkAfter)
		}
		s.restUntil = time.Now().Add(min(restFactor*time.Since(start), longestRest))
	})
	return true
}

// shrink replaces the logs and compacts the tables. It stops early once the files take at most limit bytes.
func (d *DB) shrink(ctx context.Context, limit int64) error {
	// The first new log reuses a file, which may be large. The second one finds none to reuse.
	for _, step := range []func(context.Context) error{d.replaceLogs, d.replaceLogs, d.compact} {
		if size, _ := d.config.fileSizes(); size <= limit {
			return nil
		}
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// replaceLogs begins a new log, moves the rows of all older logs into a table, and deletes these logs.
func (d *DB) replaceLogs(ctx context.Context) error {
	c := d.config
	names, err := c.fs().List(c.Dir)
	if err != nil {
		return err
	}
	flushed, err := d.db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !isLogName(name) }) {
		if err := c.fs().Remove(c.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) { // Pebble may have reused it
			return err
		}
	}
	return nil
}

// compact rewrites all tables without their deleted and replaced rows.
func (d *DB) compact(ctx context.Context) error { return d.db.Compact(ctx, nil, afterNumberKey, true) }
