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
	// After shrinking, a journal rests for restFactor times as long as that has taken, but at most for longestRest.
	restFactor  = 10
	longestRest = 2 * time.Minute
)

// shrinker is the part of a DB that runs in the background.
type shrinker struct {
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	busy atomic.Bool   // it works or rests
	next atomic.Uint64 // the first commit that it has not dealt with
}

// Shrink rewrites the files of the journal in the background if they take more than limit bytes. rowBytes is about the size of
// the present rows. Call it every few seconds; it does nothing unless there was a commit since it last succeeded.
func (d *DB) Shrink(rowBytes, limit int64) {
	s, commit := &d.shrinker, d.commit
	if commit < s.next.Load() || s.busy.Swap(true) {
		return
	}
	s.running.Go(func() {
		defer s.busy.Store(false)
		began := time.Now()
		isDone, err := d.shrink(s.ctx, rowBytes, limit)
		if err != nil && s.ctx.Err() == nil {
			d.config.Log.Warn("cannot give the journal's disk space back", "error", err.Error()) // without its stack
		}
		if isDone {
			s.next.Store(commit + 1)
		}
		_ = nap.Sleep(s.ctx, min(restFactor*time.Since(began), longestRest))
	})
}

// shrink replaces logs and compacts until the files are within the limit. isDone is false if it should be repeated.
func (d *DB) shrink(ctx context.Context, rowBytes, limit int64) (isDone bool, err error) {
	// The first new log reuses a file, which may be large. The second one finds none to reuse.
	for _, step := range []func(context.Context) error{d.replaceLogs, d.replaceLogs, d.compact} {
		size, err := d.config.size()
		if err != nil || size <= limit {
			return err == nil, err
		}
		if !d.config.hasRoomFor(rowBytes + d.config.tableSize()) { // a full disk would stop the commits
			return false, nil
		}
		if err := step(ctx); err != nil {
			return false, err
		}
	}
	return true, nil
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

// size returns the bytes of all files.
func (c *Config) size() (bytes int64, err error) {
	names, err := c.fs().List(c.Dir)
	for _, name := range names {
		if info, err := c.fs().Stat(c.path(name)); err == nil { // otherwise it has just been deleted
			bytes += info.Size()
		}
	}
	return bytes, err
}

// hasRoomFor reports whether the disk has so many free bytes, or does not tell.
func (c *Config) hasRoomFor(bytes int64) bool {
	usage, err := c.fs().GetDiskUsage(c.Dir)
	return err != nil || usage.AvailBytes >= uint64(bytes)
}
