package replicas

import (
	"context"
	"errors"
	"sync"
	"time"
)

// question is asked of a server for many callers, one at a time.
//
// INVARIANT: a caller gets only the answer to a question that was sent after it came.
//
//	1: the question is sent. 2: W commits and invalidates. 3: R gets a lease, and would use the old answer.
type question[T any] struct {
	ask   func(context.Context) (T, error)
	limit func() time.Duration

	mu     sync.Mutex
	asking bool
	coming *answer[T] // not asked yet; nil if nobody wants it
}

type answer[T any] struct {
	before []func() // called before the question is sent
	done   chan struct{}
	value  T
	err    error
}

var errNoAnswer = errors.New("the server does not answer in time")

// next returns the pending answer to a question that is sent after this call, and after the functions have run.
func (q *question[T]) next(before ...func()) *answer[T] {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.coming == nil {
		q.coming = &answer[T]{done: make(chan struct{})}
	}
	q.coming.before = append(q.coming.before, before...)
	if !q.asking {
		q.asking = true
		go q.run()
	}
	return q.coming
}

func (q *question[T]) run() {
	for a := q.take(); a != nil; a = q.take() {
		for _, step := range a.before {
			step()
		}
		a.value, a.err = within(context.Background(), q.limit(), q.ask, func(T) {})
		close(a.done)
	}
}

func (q *question[T]) take() *answer[T] {
	q.mu.Lock()
	defer q.mu.Unlock()
	a := q.coming
	q.coming, q.asking = nil, a != nil
	return a
}

func (a *answer[T]) wait(ctx context.Context) (value T, err error) {
	select {
	case <-a.done:
		return a.value, a.err
	case <-ctx.Done():
		return value, ctx.Err()
	}
}

// workLimit ends the work that nobody waits for any more. Until then, a slow login may still succeed, and serve a later load.
const workLimit = 10 * time.Second

// within waits for work until the limit or the end of ctx, also if its driver cannot be interrupted. drop gets a result that comes too late.
func within[T any](ctx context.Context, limit time.Duration, work func(context.Context) (T, error), drop func(T)) (value T, err error) {
	answers, gone := make(chan answer[T]), make(chan struct{})
	defer close(gone)
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), workLimit)
		defer cancel()
		var a answer[T]
		a.value, a.err = work(ctx)
		select {
		case answers <- a:
		case <-gone:
			if a.err == nil {
				drop(a.value)
			}
		}
	}()
	select {
	case a := <-answers:
		return a.value, a.err
	case <-time.After(limit):
		return value, errNoAnswer
	case <-ctx.Done():
		return value, ctx.Err()
	}
}
