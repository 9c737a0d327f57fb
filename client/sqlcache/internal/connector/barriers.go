package connector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/compound"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// barriers lets writes wait until the follower has passed them. One barrier is under way at a time.
//
// INVARIANT: a write counts only on a barrier that is sent after its commit, and a lock on one that is sent after its grant.
//
// INVARIANT: from when a write returns without its barrier, or a lock is granted, isBehind is true until that barrier or a later one has
// succeeded, or the follower's bound has passed.
type barriers struct {
	ctx        context.Context
	pass       func(context.Context, scope) error
	longestLag func() time.Duration
	courier    *courier
	shared     *compound.Writer // shows isBehind to the client's other connectors
	strayed    *compound.Writer // for writes on a server that no barrier reaches; it never catches up
	patience   time.Duration
	warnings   *warning.Log

	owed, passed atomic.Uint64 // the numbers of the last barrier that a write has left, and of the last that has succeeded

	mu      sync.Mutex
	count   uint64
	next    *barrier // not sent yet; nil if nobody needs one
	running bool
	trouble error // why barriers are not worth waiting for, or nil
}

type barrier struct {
	number uint64
	scope
	asked time.Time // by the last write or lock
	done  chan struct{}
}

// scope is what a barrier must cover.
type scope struct {
	catalog bool
	server  string // empty for any
}

func (s *scope) add(other scope) {
	s.catalog = s.catalog || other.catalog
	switch {
	case s.server == "":
		s.server = other.server
	case other.server != "" && other.server != s.server:
		s.server = "several" // so the barrier fails
	}
}

const (
	barrierTimeout     = time.Minute
	minPause, maxPause = 20 * time.Millisecond, time.Second // between barriers that have trouble
)

var errLate = errors.New("no reply within WriteWait")

// isBehind reports whether the cache may lack a write of this connector that has returned.
func (b *barriers) isBehind() bool { return b.owed.Load() > b.passed.Load() }

// ask follows a commit, and returns its barrier. Either await or owe must follow before the program learns of the commit.
func (b *barriers) ask(needs scope) *barrier {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.request(needs, time.Now())
}

// owe sends reads to the database until a barrier has passed. It reports whether that is still to come.
func (b *barriers) owe(own *barrier) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.passed.Load() >= own.number {
		return false
	}
	b.owed.Store(max(b.owed.Load(), own.number))
	if !b.isForeign() {
		b.shared.FallBehind()
	}
	return true
}

// isForeign reports whether the connector's database is not the followed one. Its writes then concern no other connector.
func (b *barriers) isForeign() bool { return errors.Is(b.trouble, client.ErrInvalid) }

// await never fails. spare is the writer's connection if the barrier may use it, and otherwise nil.
func (b *barriers) await(ctx context.Context, own *barrier, spare track.Conn) {
	b.mu.Lock()
	waits := b.trouble == nil || spare != nil && b.courier.starved.Load()
	b.mu.Unlock()
	late := waits && b.wait(ctx, own, spare)
	if !b.owe(own) {
		return
	}
	b.mu.Lock()
	if late && b.trouble == nil && b.passed.Load() < own.number {
		b.trouble = errLate
	}
	trouble := b.trouble
	b.mu.Unlock()
	if trouble != nil {
		_ = b.warnings.Warn(warning.LateWrite, "", trouble) // the write is committed, so even a strict client goes on
	}
}

// wait reports whether the barrier has taken all of patience.
func (b *barriers) wait(ctx context.Context, own *barrier, spare track.Conn) (late bool) {
	var errands chan errand
	if spare != nil {
		errands = b.courier.errands
	}
	limit := within(ctx, b.patience)
	timeout := time.After(limit)
	for {
		select {
		case e := <-errands:
			limited, cancel := context.WithTimeout(b.ctx, b.patience) // the writer's cancellation would close the connection
			e.run(limited, spare)
			cancel()
		case <-own.done:
			return false
		case <-timeout:
			return limit == b.patience
		case <-ctx.Done():
			return false
		}
	}
}

// request is called under the lock.
func (b *barriers) request(needs scope, asked time.Time) *barrier {
	if b.next == nil {
		b.count++
		b.next = &barrier{number: b.count, done: make(chan struct{})}
	}
	b.next.add(needs)
	if asked.After(b.next.asked) {
		b.next.asked = asked
	}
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
	ctx, cancel := context.WithTimeout(b.ctx, cmp.Or(2*b.longestLag(), barrierTimeout))
	defer cancel()
	return b.pass(ctx, sent.scope)
}

// finish reports whether the barrier had no trouble.
func (b *barriers) finish(sent *barrier, err error, took time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer close(sent.done)
	b.trouble = err
	if err == nil && took > b.patience {
		b.trouble = errLate
	}
	if errors.Is(err, errOtherServer) { // only the bound covers those writes, so a repetition is of no use to them
		b.strayed.FallBehind()
		sent.server = ""
	}
	expired := b.isCovered(sent.asked)
	passed := expired || err == nil
	if passed {
		b.passed.Store(sent.number)
		sent.scope = scope{}
	}
	if !b.isBehind() || b.isForeign() {
		b.shared.CatchUp()
	}
	if expired && err != nil && b.next == nil && !b.isForeign() { // the next write tries again
		b.trouble = nil
	}
	if !passed || b.trouble == errLate {
		b.request(sent.scope, sent.asked)
	}
	return b.trouble == nil
}

// isCovered reports whether the follower's bound has passed since a time.
func (b *barriers) isCovered(at time.Time) bool {
	lag := b.longestLag()
	return lag > 0 && time.Since(at) > lag
}
