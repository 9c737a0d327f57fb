package pgxcache

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/pgxprivate"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// watcher is the tracer that [Watch] installs. It reports to a Pool the statements that bypass it:
// those that run on a connection of the bare pool between its Acquire and its Release, unless the Pool
// itself has acquired it. The statements of the pool's hooks are outside of that time, and are ignored.
//
// Several pools may share one configuration, and so one watcher. It is safe for concurrent use.
type watcher struct {
	mu       sync.Mutex              // held to replace wrappers
	wrappers atomic.Pointer[[]*Pool] // the open results of Wrap; the slice is never modified
}

var (
	_ pgx.BatchTracer       = (*watcher)(nil)
	_ pgx.CopyFromTracer    = (*watcher)(nil)
	_ pgxpool.AcquireTracer = (*watcher)(nil)
	_ pgxpool.ReleaseTracer = (*watcher)(nil)
	_ hook.PassiveTracer    = (*watcher)(nil)
)

// IgnoresCallers implements hook.PassiveTracer.
func (*watcher) IgnoresCallers() {}

func (w *watcher) openWrappers() []*Pool {
	if wrappers := w.wrappers.Load(); wrappers != nil {
		return *wrappers
	}
	return nil
}

func (w *watcher) attach(p *Pool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wrappers.Store(new(append(slices.Clone(w.openWrappers()), p)))
}

func (w *watcher) detach(p *Pool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wrappers.Store(new(slices.DeleteFunc(slices.Clone(w.openWrappers()), func(other *Pool) bool { return other == p })))
}

// acquiredFrom is the key under which the custom data of an acquired connection names its pool. It is
// also recorded before Wrap, so that a connection that a library holds from then on is watched too.
const acquiredFrom = "leasecache.pgxcache.acquiredFrom"

func (*watcher) TraceAcquireStart(ctx context.Context, _ *pgxpool.Pool, _ pgxpool.TraceAcquireStartData) context.Context {
	return ctx
}

func (*watcher) TraceAcquireEnd(_ context.Context, from *pgxpool.Pool, data pgxpool.TraceAcquireEndData) {
	if data.Conn != nil {
		data.Conn.PgConn().CustomData()[acquiredFrom] = from
	}
}

func (w *watcher) TraceRelease(to *pgxpool.Pool, data pgxpool.TraceReleaseData) {
	delete(data.Conn.PgConn().CustomData(), acquiredFrom)
	for _, p := range w.openWrappers() {
		if p.bare == to {
			p.physicalOf(data.Conn).released()
		}
	}
}

// tracedCall is one call of pgx that bypasses at least one Pool. It travels in the context of that call.
type tracedCall struct {
	conn     *pgx.Conn
	bypassed []*connector.Conn // the state of conn in each such Pool
	text     string            // of a single statement
	batch    *pgx.Batch
	hasEnded bool // pgx may report the end of a batch twice
}

type tracedCallKey struct{}

// start returns the context for a call, which contains a tracedCall if the call bypasses a Pool.
func (w *watcher) start(ctx context.Context, conn *pgx.Conn, text string, batch *pgx.Batch) context.Context {
	wrappers := w.openWrappers()
	if len(wrappers) == 0 {
		return ctx
	}
	from, _ := conn.PgConn().CustomData()[acquiredFrom].(*pgxpool.Pool)
	var bypassed []*connector.Conn
	for _, p := range wrappers {
		if p.bare == from && !p.physicalOf(conn).isCheckedOut {
			bypassed = append(bypassed, p.physicalOf(conn).rules)
		}
	}
	if bypassed == nil {
		return ctx
	}
	call := &tracedCall{conn: conn, bypassed: bypassed, batch: batch}
	if batch == nil {
		call.text = pgxprivate.PreparedText(conn, text)
		for _, rules := range bypassed {
			rules.BeforeBypass(ctx, call.text)
		}
	}
	return context.WithValue(ctx, tracedCallKey{}, call)
}

// callOn returns the running tracedCall of a connection, or nil if its call bypasses no Pool.
func (w *watcher) callOn(ctx context.Context, conn *pgx.Conn) *tracedCall {
	if len(w.openWrappers()) == 0 {
		return nil
	}
	if call, ok := ctx.Value(tracedCallKey{}).(*tracedCall); ok && call.conn == conn && !call.hasEnded {
		return call
	}
	return nil
}

// report passes a finished statement to the Pools that it has bypassed. It may wait for a barrier.
func (c *tracedCall) report(ctx context.Context, text string, tag pgconn.CommandTag, err error, isInTransaction bool) {
	countsRows := tag.Select() || tag.Insert() || tag.Update() || tag.Delete()
	for _, rules := range c.bypassed {
		rules.AfterBypass(ctx, connector.Bypass{
			Text: text, Err: err, IsInTransaction: isInTransaction,
			FoundNothing: err != nil || countsRows && tag.RowsAffected() == 0,
		})
	}
}

// unknownText stands for a statement that a QueryRewriter of the program generates. It counts as a
// write with all effects.
const unknownText = "DO $$ $$"

func (w *watcher) TraceQueryStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	if hasOwnRewriter(data.Args) {
		return w.start(ctx, conn, unknownText, nil)
	}
	return w.start(ctx, conn, data.SQL, nil)
}

func (w *watcher) TraceQueryEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryEndData) {
	if call := w.callOn(ctx, conn); call != nil {
		call.hasEnded = true
		call.report(ctx, call.text, data.CommandTag, data.Err, isInTransaction(conn))
	}
}

func (w *watcher) TraceCopyFromStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceCopyFromStartData) context.Context {
	return w.start(ctx, conn, copyText(data.TableName), nil)
}

func (w *watcher) TraceCopyFromEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceCopyFromEndData) {
	w.TraceQueryEnd(ctx, conn, pgx.TraceQueryEndData(data))
}

func (w *watcher) TraceBatchStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	return w.start(ctx, conn, "", data.Batch)
}

// TraceBatchQuery treats a batch as a transaction: its locks count at once, and its writes at its end.
func (w *watcher) TraceBatchQuery(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchQueryData) {
	if call := w.callOn(ctx, conn); call != nil {
		call.report(ctx, pgxprivate.PreparedText(conn, data.SQL), data.CommandTag, data.Err, true)
	}
}

func (w *watcher) TraceBatchEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchEndData) {
	call := w.callOn(ctx, conn)
	if call == nil {
		return
	}
	call.hasEnded = true
	if data.Err != nil {
		// After an error, pgx does not trace the remaining statements. They may still be committed, if the
		// error came from a callback of the program.
		for _, queued := range call.batch.QueuedQueries {
			call.report(ctx, pgxprivate.PreparedText(conn, queued.SQL), pgconn.CommandTag{}, data.Err, true)
		}
	}
	call.report(ctx, "", pgconn.CommandTag{}, data.Err, isInTransaction(conn))
}
