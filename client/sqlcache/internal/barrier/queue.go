// Package barrier lets a program read its own writes. After a commit, the connector sends a barrier: a message through
// the database's log. The follower replies when it has invalidated all that was committed before that message.
//
// Usually the writer waits for the reply. If it cannot, it owes the barrier, and all reads of its client go to the
// database until the barrier has passed.
package barrier

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// Follower is the other end of the barriers; see track.Connector.
type Follower interface {
	Barrier(ctx context.Context, catalog bool, sender track.Sender) error
	LongestLag() time.Duration
}

// Config is what a Queue needs of its connector.
type Config struct {
	Client     hook.Client
	Follower   Follower
	Pool       track.Pool
	SharedPool bool // the writers may hold all its connections
	WriteWait  time.Duration
}

// Queue has the barriers of one connector. One barrier is under way at a time.
//
// INVARIANT: a write counts only on a barrier that is sent after its commit, and a lock on one that is sent after its grant.
//
// INVARIANT: from when a write returns without its barrier, or a lock is granted, IsBehind is true until that barrier or
// a later one has succeeded, or the follower's bound has passed.
type Queue struct {
	ctx       context.Context
	follower  Follower
	conns     conns
	writeWait time.Duration
	warnings  *warning.Log

	unconfirmed *unconfirmed // of all connectors of the client
	shared      *writer      // shows this connector's debt to the others
	strayed     *writer      // for writes on a server that no barrier reaches; it never catches up

	owed         atomic.Uint64 // the number of the last barrier for which a write has not waited
	passed       atomic.Uint64 // the number of the last barrier that has succeeded
	misdirected  atomic.Uint64
	databaseTime atomic.Int64

	mu      sync.Mutex
	count   uint64
	next    *Barrier // not sent yet; nil if nobody needs one
	running bool
	trouble error // why barriers are not worth waiting for, or nil
}

// Barrier serves all writes and locks that have requested it.
type Barrier struct {
	number    uint64
	scope     Scope
	requested time.Time // by the last of them
	done      chan struct{}
}

// Scope is what a barrier must cover.
type Scope struct {
	Catalog bool   // also DDL
	Server  string // that has the write; empty for any
}

func (s *Scope) add(other Scope) {
	s.Catalog = s.Catalog || other.Catalog
	switch {
	case s.Server == "":
		s.Server = other.Server
	case other.Server != "" && other.Server != s.Server:
		s.Server = "several" // so the barrier fails
	}
}

// The pauses between barriers that have trouble.
const (
	minPause = 20 * time.Millisecond
	maxPause = time.Second
)

var errLate = errors.New("no reply within WriteWait")

// NewQueue returns a queue that works until ctx ends.
func NewQueue(ctx context.Context, config Config) *Queue {
	all := config.Client.Share(new(unconfirmed)).(*unconfirmed)
	q := &Queue{
		ctx:         ctx,
		follower:    config.Follower,
		conns:       conns{ctx: ctx, pool: config.Pool, timeout: config.WriteWait / 5, jobs: make(chan job)},
		writeWait:   config.WriteWait,
		warnings:    config.Client.Warnings(),
		unconfirmed: all,
		shared:      all.newWriter(),
		strayed:     all.newWriter(),
	}
	if config.SharedPool {
		q.conns.timeout = 2 * time.Millisecond
	}
	return q
}

// Request follows a commit, and returns its barrier. Await or Owe must follow before the program learns of the commit.
func (q *Queue) Request(scope Scope) *Barrier {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.request(scope, time.Now())
}

// request is called under the lock.
func (q *Queue) request(scope Scope, at time.Time) *Barrier {
	if q.next == nil {
		q.count++
		q.next = &Barrier{number: q.count, done: make(chan struct{})}
	}
	q.next.scope.add(scope)
	if at.After(q.next.requested) {
		q.next.requested = at
	}
	if !q.running {
		q.running = true
		go q.run()
	}
	return q.next
}

// run sends barriers while any is requested. After trouble it goes on until one is quick, so that writes wait again.
func (q *Queue) run() {
	var pause time.Duration
	for b := q.take(); b != nil; b = q.take() {
		start := time.Now()
		err := q.send(b)
		if q.finish(b, err, time.Since(start)) {
			pause = 0
			continue
		}
		select {
		case <-time.After(pause):
			pause = min(max(2*pause, minPause), maxPause)
		case <-q.ctx.Done():
			return
		}
	}
}

func (q *Queue) take() *Barrier {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := q.next
	q.next = nil
	q.running = b != nil
	return b
}

// finish takes the result of a barrier, and reports whether it had no trouble.
func (q *Queue) finish(b *Barrier, err error, took time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	defer close(b.done)
	q.trouble = err
	if err == nil && took > q.writeWait {
		q.trouble = errLate
	}
	if errors.Is(err, errOtherServer) { // only the bound covers those writes, so a repetition is of no use to them
		q.misdirected.Add(1)
		q.strayed.fallBehind()
		b.scope.Server = ""
	}
	bound := q.follower.LongestLag()
	expired := bound > 0 && time.Since(b.requested) > bound
	passed := expired || err == nil
	if passed {
		q.passed.Store(b.number)
		b.scope = Scope{}
	}
	if !q.owes() || q.isForeign() {
		q.shared.catchUp()
	}
	if expired && err != nil && q.next == nil && !q.isForeign() { // the next write tries again
		q.trouble = nil
	}
	if !passed || q.trouble == errLate {
		q.request(b.scope, b.requested)
	}
	return q.trouble == nil
}

// isForeign reports whether the connector's database is not the followed one. Its writes then concern no other connector.
func (q *Queue) isForeign() bool { return errors.Is(q.trouble, client.ErrInvalid) }
