package verify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Cache is the cluster that a job checks.
type Cache interface {
	// Keys returns the page at a cursor. The first cursor is empty.
	Keys(ctx context.Context, cursor string) (*api.Keys, error)
	// Peek returns for each key what a reader would hit now, or nil. It does not count as a read.
	Peek(ctx context.Context, keys [][]byte) ([]*Value, error)
	Invalidate(ctx context.Context, keys [][]byte) error
}

// Job is one walk over the cache.
type Job struct {
	Cache      Cache
	Database   Database
	Mapping    *mapping.Mapping
	Rate       int           // maximum queries per second
	Grace      time.Duration // how long a writer may take from its commit to its invalidation
	Invalidate bool
	Disk       bool         // also compare the values on disk, which brings them into memory
	AfterStep  func() error // may read the State
}

// State is the progress of a job. A step that fails leaves it as it was, so another job can continue from its JSON.
type State struct {
	Report   Report    `json:"report"`
	Cursor   string    `json:"cursor"`
	Share    float64   `json:"share"`    // of the keys that are before the cursor
	Listed   bool      `json:"listed"`   // the cursor is at the end
	Queue    [][]byte  `json:"queue"`    // keys with a rule, before step 1
	Suspects []suspect `json:"suspects"` // in step 3, the oldest first
}

// NewState returns the state before the first step.
func NewState() *State {
	return &State{Report: Report{Differences: []Difference{}, Reasons: []Reason{}}}
}

// Progress estimates the share of the keys that have passed step 2.
func (s *State) Progress() float64 {
	passed := float64(s.Report.Done()) + float64(len(s.Suspects))
	return min(max(s.Share, 0), 1) * passed / max(passed+float64(len(s.Queue)), 1)
}

type suspect struct {
	Key     []byte `json:"key"`
	Version uint64 `json:"version,string"`
	due     time.Time
}

const (
	maxBatch = 50 // keys that share a snapshot
	// listedPerQuery is how many listed keys count as one query for the rate, so that keys without a rule are bounded too.
	listedPerQuery = 100
	maxIdle        = 100 * time.Millisecond // between two steps, while only suspects are left
)

// Run continues from s until all keys have a result.
func (j *Job) Run(ctx context.Context, s *State) error {
	if err := j.tryQueries(ctx); err != nil {
		return err
	}
	for i := range s.Suspects {
		s.Suspects[i].due = time.Now().Add(j.Grace)
	}
	for !s.Listed || len(s.Queue)+len(s.Suspects) > 0 {
		began := time.Now()
		length, err := j.step(ctx, s)
		if err != nil {
			return err
		}
		if err := j.AfterStep(); err != nil {
			return err
		}
		select {
		case <-time.After(length - time.Since(began)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// tryQueries finds a replica or a wrong query before the walk.
func (j *Job) tryQueries(ctx context.Context) error {
	db := snapshot{Database: j.Database}
	defer db.end()
	for _, r := range j.Mapping.Rules {
		if r.Ignore {
			continue
		}
		if _, err := db.query(ctx, r, r.Samples()); errors.As(err, new(*skip)) {
			return fmt.Errorf("the query for %s fails: %w", r.Key, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// step does the most urgent work, and returns how long that must take to keep the rate.
func (j *Job) step(ctx context.Context, s *State) (time.Duration, error) {
	perQuery, batch := time.Second/time.Duration(j.Rate), min(max(j.Rate/10, 1), maxBatch)
	due := 0
	for due < min(batch, len(s.Suspects)) && time.Until(s.Suspects[due].due) <= 0 {
		due++
	}
	switch queued := min(batch, len(s.Queue)); {
	case due > 0:
		return time.Duration(due) * perQuery, j.confirm(ctx, s, due)
	case queued > 0:
		return time.Duration(queued) * perQuery, j.screen(ctx, s, queued)
	case !s.Listed:
		n, err := j.list(ctx, s)
		return time.Duration(1+n/listedPerQuery) * perQuery, err
	}
	return min(maxIdle, time.Until(s.Suspects[0].due)), nil
}

// list queues the next keys, and returns how many it saw.
func (j *Job) list(ctx context.Context, s *State) (int, error) {
	page, err := j.Cache.Keys(ctx, s.Cursor)
	if err != nil {
		return 0, err
	}
	s.Cursor, s.Share, s.Listed = page.Cursor, page.Progress, page.Cursor == ""
	for _, listed := range page.Keys {
		key, err := listed.Bytes()
		main, isSide := reserved.MainKey(key)
		switch r := j.Mapping.RuleOf(main); {
		case err != nil:
			s.Report.addSkipped(key, nil, &skip{unusableKey, err.Error()})
		case isSide && r != nil:
			s.Report.addSkipped(key, r, &skip{sideKey, "a second release of the program keeps its value there, and it ends with the key's own value"})
		case r == nil:
			s.Report.addSkipped(key, r, &skip{reason: noRule})
		case r.Ignore:
			s.Report.addSkipped(key, r, &skip{reason: ignored})
		case listed.Tier == api.TierDisk && !j.Disk:
			s.Report.addSkipped(key, r, &skip{onDisk, "--disk compares them, and brings them into memory"})
		default:
			s.Queue = append(s.Queue, key)
		}
	}
	return len(page.Keys), nil
}
