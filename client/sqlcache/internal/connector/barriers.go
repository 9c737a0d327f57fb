package connector

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/warning"
)

// barriers lets writes wait until the follower has passed them. One barrier is under way at a time.
//
// INVARIANT: a write counts only on a barrier that is sent after its commit.
//
// INVARIANT: from when a write returns without its barrier until that or a later one has succeeded, isBehind is true.
type barriers struct {
	ctx      context.Context
	pass     func(ctx context.Context, catalog bool) error
	patience time.Duration
	warnings *warning.Log

	owed, passed atomic.Uint64 // the numbers of the last barrier that a write has left, and of the last that has succeeded

	mu      sync.Mutex
	count   uint64
	next    *barrier // not sent yet; nil if nobody needs one
	running bool
	trouble error // why barriers are not worth waiting for, or nil
}

type barrier struct {
	number  uint64
	catalog bool
	done    chan struct{}
}

const (
	barrierTimeout     = time.Minute
	minPause, maxPause = 20 * time.Millisecond, time.Second // between barriers that have trouble
)

var errLate = errors.New("no reply within WriteWait")

// isBehind reports whether the cache may lack a write of this connector that has returned.
func (b *barriers) isBehind() bool { return b.owed.Load() > b.passed.Load() }

// await follows a commit, and never fails.
func (b *barriers) await(ctx context.Context, catalog bool) {
	b.mu.Lock()
	own, waits := b.request(catalog), b.trouble == nil
	b.mu.Unlock()
	late := false
	if waits {
		limit := within(ctx, b.patience)
		select {
		case <-own.done:
		case <-time.After(limit):
			late = limit == b.patience
		case <-ctx.Done():
		}
	}
	b.mu.Lock()
	if b.passed.Load() >= own.number {
		b.mu.Unlock()
		return
	}
	b.owed.Store(max(b.owed.Load(), own.number))
	if late && b.trouble == nil {
		b.trouble = errLate
	}
	trouble := b.trouble
	b.mu.Unlock()
	if trouble != nil {
		_ = b.warnings.Warn(warning.LateWrite, "", trouble) // the write is committed, so even a strict client goes on
	}
}

// request is called under the lock.
func (b *barriers) request(catalog bool) *barrier {
	if b.next == nil {
		b.count++
		b.next = &barrier{number: b.count, done: make(chan struct{})}
	}
	b.next.catalog = b.next.catalog || catalog
	if !b.running {
		b.running = true
		go b.run()
	}
	return b.next
}

// run sends barriers while any is requested. After trouble it goes on until one is quick, so that the next write waits again.
func (b *barriers) run() {
	for pause := time.Duration(0); ; {
		sent := b.take()
		if sent == nil {
			return
		}
		began := time.Now()
		err := b.send(sent)
		if b.finish(sent, err, time.Since(began)) {
			pause = 0
			continue
		}
		select {
		case <-time.After(pause):
			pause = min(max(2*pause, minPause), maxPause)
		case <-b.ctx.Done():
			return
		}
	}
}

func (b *barriers) take() *barrier {
	b.mu.Lock()
	defer b.mu.Unlock()
	sent := b.next
	b.next, b.running = nil, sent != nil
	return sent
}

func (b *barriers) send(sent *barrier) (err error) {
	defer func() {
		if p := recover(); p != nil { // in a hook of the program's driver
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(b.ctx, barrierTimeout)
	defer cancel()
	return b.pass(ctx, sent.catalog)
}

// finish reports whether the barrier had no trouble.
func (b *barriers) finish(sent *barrier, err error, took time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer close(sent.done)
	b.trouble = err
	if err == nil {
		b.passed.Store(sent.number)
	}
	if err == nil && took > b.patience {
		b.trouble = errLate
	}
	if b.trouble != nil {
		b.request(sent.catalog && err != nil)
	}
	return b.trouble == nil
}
