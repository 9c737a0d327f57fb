// Package gate admits the transactions of a fence to a limited pool of connections, so that a loader or a write that reads the cache
// does not deadlock:
//
//	1: ten loaders hold the pool's ten connections. 2: each calls Get, which misses. 3: those loaders wait for a connection.
//
// # Levels
//
// The depth of a transaction is the number of its callers' transactions that are open, and the outermost of these is its root. The
// gate has a queue for each depth, and admits the deepest waiters first. A transaction leaves one connection free for each level
// that may be nested below it, so the deepest waiter always gets one. With a pool of ten and one level, nine roots run at a time.
//
// # Restarts
//
// The gate expects one level, and learns of more when a transaction arrives there. Roots that were admitted before have not left room
// for that level. If one of their nested transactions has to wait, it fails, and its root rolls back and begins again under the new
// plan. A root that must not run twice waits instead. The gate forgets a level ten seconds after its last use.
//
// # Lending
//
// A program that nests nothing should have its whole pool. So if a root has waited for a second and nothing is nested, the spare
// connection is lent to roots for ten seconds. A transaction that still gets no connection fails with [ErrExhausted], which names the fix.
package gate

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// ErrExhausted is sqlfence.ErrPoolExhausted.
var ErrExhausted = errors.New("sqlfence: the pool has no free connection")

const (
	// maxStall is how long a transaction waits while no other one ends.
	maxStall = 10 * time.Second
	// shortStall is maxStall for one whose callers hold the whole pool. After it, a program that seems to nest nothing may use
	// the spare connection too: its transactions are slow, or it nests them without passing on the context.
	shortStall = time.Second
	// remembered is how long a level keeps its connection after its last use, and how long the spare one is lent.
	remembered = 10 * time.Second
)

// Gate is the gate of one pool.
type Gate struct {
	size       func() int    // 0 means no limit
	extraFence chan struct{} // see Fence

	mu       sync.Mutex
	used     int
	levels   []*level  // by depth
	late     list.List // of *place: the roots that let others pass, the oldest first
	owesTurn bool      // to a late root
	overload overload
	progress time.Time     // when a transaction ended last
	lent     time.Time     // see shortStall
	fences   chan struct{} // has a token for each running fence
}

type level struct {
	waiting list.List // of *place, the oldest first
	seen    time.Time
	roots   map[*place]bool // that have reached it, and have not left
}

// place is the claim of one transaction. Gate.mu guards its last fields.
type place struct {
	gate       *Gate
	depth      int    // how many transactions of its callers are open
	root       *place // the outermost of these, or itself
	repeatable bool
	needs      time.Duration // of a root load with a deadline: it is late with less time than this
	isOwn      bool          // it is that of one loader, and no shared trip

	came     time.Time
	decided  chan struct{} // closed when it is admitted or must begin again
	queued   *list.Element
	isLate   bool // queued is in Gate.late
	admitted bool
	planned  int  // of a root: the depth for which all its transactions have left room
	again    bool // of a root: it must begin again
	left     bool
}

// New returns the gate of a pool whose limit may change.
func New(size func() int) *Gate { return &Gate{size: size, extraFence: make(chan struct{}, 1)} }

// Read runs a loader's transaction, which calls begun when it has its connection. If it is repeatable, it may run more than once.
func (g *Gate) Read(ctx context.Context, repeatable bool, tx func(ctx context.Context, begun func()) error) error {
	scope.Of(ctx).UncachePage()
	scope.Of(ctx).NoteOwnSnapshot()
	scope.Of(ctx).AwaitCleanup()
	if g.size() == 0 {
		return tx(ctx, func() {})
	}
	p := g.newPlace(ctx, repeatable)
	if end, ok := ctx.Deadline(); ok && p.depth == 0 {
		p.needs = time.Until(end) / 2
		p.isOwn = scope.Of(ctx).Loader() != nil
	}
	bounded := func(ctx context.Context) error { // the program may use the pool without the fence, too
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var late atomic.Bool
		timer := time.AfterFunc(p.patience(ctx), func() { late.Store(true); cancel() })
		defer timer.Stop()
		err := tx(ctx, func() { timer.Stop() })
		if err != nil && late.Load() {
			return fmt.Errorf("%w, or the database does not reply: %s", ErrExhausted, p.cure())
		}
		return err
	}
	if p.depth >= g.size() { // only a caller that has not begun its transaction yet can have left a connection
		return bounded(ctx)
	}
	defer g.leave(p)
	for {
		if err := g.enter(ctx, p, p.patience(ctx)); err != nil {
			return err
		}
		waited := time.Since(p.came)
		again, err := g.hold(ctx, p, bounded)
		if err != nil && ctx.Err() != nil {
			g.noteCancelled(p, waited)
		}
		if !again || ctx.Err() != nil {
			return err
		}
	}
}

// Write runs the transaction of a write function. After a rollback it may run it again.
func (g *Gate) Write(ctx context.Context, tx func(context.Context) error) error {
	if g.size() == 0 {
		return tx(ctx)
	}
	p := g.newPlace(ctx, true)
	patience := p.patience(ctx)
	if _, ok := ctx.Deadline(); ok && p.depth == 0 { // that of its intents
		patience = math.MaxInt64
	}
	defer g.leave(p)
	for {
		if err := g.enter(ctx, p, patience); err != nil {
			return client.RolledBack(err)
		}
		if again, err := g.hold(ctx, p, tx); !again || !client.IsRolledBack(err) || ctx.Err() != nil {
			return err
		}
	}
}

// leave ends the claim of a root on the levels below it.
func (g *Gate) leave(p *place) {
	size := g.size()
	g.mu.Lock()
	defer g.mu.Unlock()
	p.left = true
	for _, l := range g.levels {
		delete(l.roots, p)
	}
	g.dispatch(size)
}

func (g *Gate) newPlace(ctx context.Context, repeatable bool) *place {
	p := &place{gate: g, repeatable: repeatable}
	p.root = p
	// What the innermost scope holds runs beside this transaction, not around it.
	for s := scope.Of(ctx); s != nil && s.Outer != nil && p.depth == 0; s = s.Outer {
		if held := s.Outer.Holds.Load(); held != nil {
			if outer := (*held).(*place); outer.gate == g {
				p.depth, p.root = outer.depth+1, outer.root
			}
		}
	}
	return p
}

// hold runs an admitted transaction, and shows it to the reads inside: in the context of tx, and in ctx itself, because the
// functions of Fence.Read and Fence.InTx get no other.
func (g *Gate) hold(ctx context.Context, p *place, tx func(context.Context) error) (again bool, err error) {
	defer func() {
		size := g.size()
		g.mu.Lock()
		defer g.mu.Unlock()
		g.used--
		g.progress, again = time.Now(), p.again
		g.dispatch(size)
	}()
	held, own := any(p), scope.Enter(ctx)
	for _, s := range []*scope.Scope{scope.Of(ctx), scope.Of(own)} {
		if s != nil && s.Holds.CompareAndSwap(nil, &held) {
			defer s.Holds.Store(nil)
		}
	}
	return false, tx(scope.Enter(own))
}

// patience returns how long a transaction waits without progress. A nested one leaves its callers time to report the cause.
func (p *place) patience(ctx context.Context) time.Duration {
	limit := maxStall
	if p.depth >= p.gate.size() {
		limit = shortStall
	}
	if end, ok := ctx.Deadline(); ok && p.depth > 0 {
		limit = min(limit, time.Until(end)/4*3)
	}
	return limit
}

func (p *place) cure() string {
	if p.depth == 0 {
		return fmt.Sprintf("its limit is %d; a Get inside a transaction needs another connection, and the context of that loader or write function", p.gate.size())
	}
	return fmt.Sprintf("its limit is %d, and the loaders or writes around this nested transaction hold %d; raise the limit, or call Get outside of their transactions",
		p.gate.size(), p.depth)
}

// enter waits until a transaction is admitted.
func (g *Gate) enter(ctx context.Context, p *place, patience time.Duration) error {
	came, size := time.Now(), g.size()
	g.mu.Lock()
	for len(g.levels) <= p.depth {
		g.levels = append(g.levels, &level{roots: make(map[*place]bool)})
	}
	g.levels[p.depth].seen = came
	p.came = came
	if !p.root.left {
		g.levels[p.depth].roots[p.root] = true
	}
	p.decided, p.admitted, p.again, p.planned = make(chan struct{}), false, false, math.MaxInt
	p.queued = g.levels[p.depth].waiting.PushBack(p)
	g.dispatch(size)
	if p.queued != nil {
		defer func() { scope.Of(ctx).NoteFenceWait(time.Since(came)) }()
	}
	for ; p.queued != nil; g.dispatch(size) {
		stall := min(time.Since(came), time.Since(g.progress))
		if time.Since(came) >= shortStall && g.used < size && g.deepest(size) == 0 {
			g.lent = time.Now()
		} else if stall >= patience || ctx.Err() != nil {
			g.overload.prolong()
			g.dequeue(p)
		} else {
			size = g.await(ctx, p, min(shortStall, patience-stall))
		}
	}
	g.mu.Unlock()
	if p.admitted {
		return nil
	}
	return rules.Ended(ctx, fmt.Errorf("%w: %s", ErrExhausted, p.cure()))
}

// await releases the lock for some time, or until something happens to a waiter. It returns the size of the pool.
func (g *Gate) await(ctx context.Context, p *place, limit time.Duration) (size int) {
	wasLate := p.isLate
	g.mu.Unlock()
	if !wasLate {
		limit = min(limit, p.untilLate(ctx))
	}
	select {
	case <-p.decided:
	case <-ctx.Done():
	case <-time.After(limit):
	}
	size, isLate := g.size(), p.untilLate(ctx) <= 0
	g.mu.Lock()
	if p.queued != nil {
		g.requeue(p, isLate || g.overload.passesOver(p))
	}
	return size
}

// deepest returns the deepest level in use. Those that are merely remembered get at most half of the pool.
func (g *Gate) deepest(size int) int {
	for depth, l := range slices.Backward(g.levels) {
		if l.waiting.Len() > 0 || len(l.roots) > 0 || time.Since(l.seen) < remembered && depth <= size/2 {
			return depth
		}
	}
	return 0
}

// plan returns the depth for which roots must leave room.
func (g *Gate) plan(size int) int {
	plan := g.deepest(size)
	if time.Since(g.lent) >= remembered {
		plan = max(plan, 1)
	}
	return min(plan, size-1)
}

// HasRoom reports whether a root would be admitted at once.
func (g *Gate) HasRoom() bool {
	size := cmp.Or(g.size(), math.MaxInt)
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.used < size-g.plan(size)
}

// dispatch admits the waiters for which there is room, the deepest first.
func (g *Gate) dispatch(size int) {
	size = cmp.Or(size, math.MaxInt)
	plan := g.plan(size)
	for depth, l := range slices.Backward(g.levels) {
		for l.waiting.Len() > 0 && g.used < size-max(plan-depth, 0) {
			switch p := l.waiting.Front().Value.(*place); {
			case g.overload.passesOver(p):
				g.requeue(p, true)
			case depth == 0:
				g.admit(g.nextRoot(p), plan)
			default:
				g.admit(p, plan)
			}
		}
		for e := l.waiting.Front(); e != nil && depth > 0; {
			p := e.Value.(*place)
			e = e.Next()
			if p.root.planned < plan && p.root.repeatable && !p.root.left && depth < size {
				p.root.again = true
				g.dequeue(p)
			}
		}
	}
	for g.late.Len() > 0 && g.used < size-plan {
		g.admit(g.late.Back().Value.(*place), plan) // it has the most time left
	}
}

func (g *Gate) admit(p *place, plan int) {
	g.used++
	p.admitted, p.root.planned = true, min(p.root.planned, plan)
	g.dequeue(p)
}

func (g *Gate) dequeue(p *place) {
	g.queueOf(p).Remove(p.queued)
	p.queued, p.isLate = nil, false
	close(p.decided)
}
