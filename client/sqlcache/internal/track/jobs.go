package track

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/recent"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// jobs runs the client's own queries in the background, and remembers their results. A job outlives the reader that has started it:
//
//	1: R's deadline ends the job. 2: the next reader starts it again, with the same deadline. 3: no read ever succeeds.
//
// Only one runs at a time, so jobs take one connection of the program's pool, however many statements are new.
type jobs[T any] struct {
	results *recent.Map[jobResult[T]]
	turn    sync.Mutex // held by the job that runs

	mu      sync.Mutex
	pending map[string]*job[T]
}

type job[T any] struct {
	began  time.Time
	done   chan struct{}
	result jobResult[T] // valid once done is closed
}

type jobResult[T any] struct {
	value T
	err   error
	pause time.Duration // after an error, until retry
	retry time.Time
}

const (
	maxPendingJobs = 256
	jobTimeout     = 30 * time.Second

	minRetryPause, maxRetryPause = 100 * time.Millisecond, 10 * time.Second
)

var errPending = errors.New("the client is still examining the statement")

func newJobs[T any](bytes int, size func(T) int) *jobs[T] {
	return &jobs[T]{pending: make(map[string]*job[T]), results: recent.New(bytes, func(r jobResult[T]) int {
		if r.err != nil {
			return 2 * len(r.err.Error())
		}
		return size(r.value)
	})}
}

// known returns the result of a job that has succeeded, and otherwise the zero value.
func (all *jobs[T]) known(key string) T {
	r, _ := all.results.Get(key)
	return r.value
}

// forget lets the next call of get run the job again.
func (all *jobs[T]) forget(key string) { all.results.Delete(key) }

// replace runs a job whose result takes the place of the known one, and waits for it. The known result
// stays in use meanwhile, and also if the job fails or returns false.
func (all *jobs[T]) replace(ctx context.Context, key string, work func(context.Context) (_ T, isBetter bool)) {
	_, _ = all.inTurn(ctx, func(ctx context.Context) (T, error) {
		value, isBetter := work(ctx)
		if isBetter {
			all.results.Put(key, jobResult[T]{value: value})
		}
		return value, nil
	})
}

// get returns the result of a job, and starts the job if there is none. It waits until the job is as old as patience, and then returns
// errPending. A failed job is repeated after a growing pause. Nobody waits for that, because it will probably fail again.
func (all *jobs[T]) get(ctx context.Context, key string, patience time.Duration, work func(context.Context) (T, error)) (none T, _ error) {
	all.mu.Lock()
	last, known := all.results.Get(key)
	j := all.pending[key]
	due := !known || last.err != nil && time.Now().After(last.retry)
	if due && j == nil && len(all.pending) < maxPendingJobs {
		j = &job[T]{began: time.Now(), done: make(chan struct{})}
		all.pending[key] = j
		go all.run(context.WithoutCancel(ctx), key, j, last.pause, work) // the pool's hooks may need the context's values
	}
	all.mu.Unlock()
	if known {
		return last.value, last.err
	}
	if j != nil {
		select {
		case <-j.done:
			return j.result.value, j.result.err
		case <-time.After(patience - time.Since(j.began)):
		case <-ctx.Done():
		}
	}
	return none, errPending
}

func (all *jobs[T]) run(ctx context.Context, key string, j *job[T], lastPause time.Duration, work func(context.Context) (T, error)) {
	if value, err := all.inTurn(ctx, work); err == nil {
		j.result.value = value
	} else {
		pause := min(max(2*lastPause, minRetryPause), maxRetryPause)
		if pause == maxRetryPause {
			err = lasting(err)
		}
		j.result = jobResult[T]{err: err, pause: pause, retry: time.Now().Add(pause)}
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.results.Put(key, j.result)
	delete(all.pending, key)
	close(j.done)
}

func (all *jobs[T]) inTurn(ctx context.Context, work func(context.Context) (T, error)) (_ T, err error) {
	all.turn.Lock()
	defer all.turn.Unlock()
	defer func() {
		if p := recover(); p != nil { // in a hook of the program's pool. The reader's own statement will report it
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	return work(ctx)
}

// lasting turns an error that the server keeps returning into the reason for a warning.
func lasting(err error) error {
	state := sqldeps.State(err)
	if state == "" {
		return err
	}
	return &lastingError{sqldeps.Refusal{
		Reason: "the client's queries about it keep failing (SQLSTATE " + state + ")",
		Cure:   "end a long lock on its tables or partitions; `leasectl follow explain` shows any other error",
	}}
}

// lastingError is no fault of the program, so it does not fail a strict client.
type lastingError struct{ sqldeps.Refusal }

func (e *lastingError) Unwrap() error { return &e.Refusal }

// patience returns how long a reader may wait for jobs. Nearly all of its time must remain for its statements.
func (db *DB) patience(ctx context.Context) time.Duration {
	limit := db.hooks.Patience(ctx) / 5
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/10)
	}
	return limit
}
