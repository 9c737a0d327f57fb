package track

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"
)

// Source is the result of a statement, as the program's driver returns it.
type Source[Row any] interface {
	// Read returns a copy of the next row, and about its bytes in memory. The error is io.EOF after the last one.
	Read() (_ Row, bytes int, _ error)
	Close() error
}

// Decoder is a Source of a loader. Values returns at least the times, numbers and texts of a row that Read has returned.
type Decoder[Row any] interface{ Values(Row) []any }

// Rows are the result of a loader's statement. The loader holds a connection only until they are closed, so nested loaders need no second one.
//
// Without a transaction, the server releases a statement's locks once it has sent the last row. So Rows reads ahead, and commits at that point:
//
//	1: a loader has open rows of a table. 2: ALTER TABLE waits for their lock. 3: the loader's next query waits behind ALTER TABLE.
type Rows[Row any] struct {
	load   *Load
	digest string      // of the statement; empty for the connector
	tx     transaction // without a Conn if the value is not cached

	mu     sync.Mutex
	source Source[Row] // nil once it has ended
	err    error       // with which it has ended
	ahead  []sizedRow[Row]
	bytes  int // in ahead
	closed bool
	kept   *keptRows[Row] // nil before the first row
	took   time.Duration  // in the driver
}

type sizedRow[Row any] struct {
	row   Row
	bytes int
}

// readAheadBytes is more than the buffers of a connection hold. With more unread rows than those, the server keeps the locks anyway.
const readAheadBytes = 32 << 20

// ErrEnded is the error of a loader's Conn that is used after the loader has returned.
var ErrEnded = errors.New("leasecache: the loader of this Conn has returned")

// Runner passes a statement to the driver. If on is nil, it uses the pool.
type Runner[Row any] func(on Conn, text string) (Source[Row], error)

// Query runs a statement. Whatever goes wrong before that only keeps the value out of the cache.
func Query[Row any](ctx context.Context, l *Load, text string, args []any, run Runner[Row]) (*Rows[Row], error) {
	var digest string
	if !l.borrowed() {
		digest = textDigest(text)
	}
	l.mu.Lock()
	if digest != "" {
		l.noteStatement(digest, false)
	}
	err, ended := l.problem, l.open == nil
	l.mu.Unlock()
	if ended {
		return nil, ErrEnded
	}
	r := &Rows[Row]{load: l, digest: digest}
	began := r.start(ctx, text, args, err, !l.twoSteps.Load(), run)
	if l.needsTransaction(ctx, r.tx, r.err) {
		r.tx.Release()
		r = &Rows[Row]{load: l, digest: digest}
		began = r.start(ctx, text, args, nil, false, run)
	}
	if !began {
		return nil, r.Close()
	}
	l.mu.Lock()
	ended = l.open == nil
	if !ended {
		l.open[r] = true
	}
	l.mu.Unlock()
	if ended {
		return nil, errors.Join(ErrEnded, r.Close())
	}
	return r, nil
}

// start reports whether the driver has returned rows. problem is why the value is not cached, if that is known already.
func (r *Rows[Row]) start(ctx context.Context, text string, args []any, problem error, mayGuard bool, run Runner[Row]) bool {
	l := r.load
	if problem == nil {
		r.tx, text, problem = l.prepare(ctx, text, args, mayGuard)
	}
	if timeout, ok := problem.(timeoutError); ok {
		r.err = timeout.error
		return false
	}
	panicked := true // in a method of an argument, for example
	defer func() {
		if panicked && r.tx.Conn != nil {
			r.tx.Discard()
			r.tx.Release()
		}
	}()
	switch {
	case problem == nil && l.borrowed(): // a time is a part of its key
	case problem == nil:
		l.checkTimes(args)
	case problem == errTestCache: // it is no problem of the load, whose next statements are checked too
		l.recorder.Uncache()
		l.checkTimes(args)
	case !l.borrowed() && errors.Is(problem, errNoMarker) && l.db.accepted(l.db.found.Load(), text) != nil: // in an outage, shared loads protect the database
		l.uncache(problem)
	default:
		l.Refuse(problem)
	}
	began := time.Now()
	source, err := run(r.tx.Conn, text)
	panicked, r.took = false, time.Since(began)
	if err != nil {
		r.endStatement(err)
		return false
	}
	r.source = source
	r.readAhead()
	return true
}

// All returns the rows if they can be cached, and were all read ahead. Call it before Next.
func (r *Rows[Row]) All() (all []Row, ok bool) {
	if r.tx.Conn == nil || r.source != nil || r.err != nil {
		return nil, false
	}
	for _, ahead := range r.ahead {
		all = append(all, ahead.row)
	}
	return all, true
}

// Err returns the error of a statement that has failed while its rows were read ahead. Call it before Next.
func (r *Rows[Row]) Err() error { return r.err }

// Next returns io.EOF after the last row.
func (r *Rows[Row]) Next() (row Row, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.ahead) == 0 && r.source != nil {
		r.read()
	}
	if len(r.ahead) == 0 {
		return row, cmp.Or(r.err, io.EOF)
	}
	row, r.bytes = r.ahead[0].row, r.bytes-r.ahead[0].bytes
	clear(r.ahead[:1])
	r.ahead = r.ahead[1:]
	r.readAhead()
	return row, nil
}

func (r *Rows[Row]) readAhead() {
	for r.tx.Conn != nil && r.source != nil && r.bytes < r.load.readAhead {
		r.read()
	}
}

func (r *Rows[Row]) read() {
	const overhead = 32 // of a sizedRow
	began := time.Now()
	row, bytes, err := r.source.Read()
	r.took += time.Since(began)
	switch err {
	case nil:
		r.keep(row, bytes+overhead)
		r.ahead, r.bytes = append(r.ahead, sizedRow[Row]{row, bytes + overhead}), r.bytes+bytes+overhead
	case io.EOF:
		r.endStatement(r.source.Close())
	default:
		r.endStatement(cmp.Or(err, r.source.Close()))
	}
}

// keep lets later statements of a loader use the times in a row.
func (r *Rows[Row]) keep(row Row, bytes int) {
	decoder, isOfLoader := r.source.(Decoder[Row])
	if !isOfLoader {
		return
	}
	l := r.load
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.kept == nil {
		r.kept = &keptRows[Row]{decoder: decoder}
		l.results = append(l.results, r.kept)
		l.noteStatement(r.digest, true)
	}
	l.keptBytes += bytes
	if l.keptBytes <= maxKeptBytes {
		r.kept.rows = append(r.kept.rows, row)
	}
}

// endStatement records the result and the time of the statement, and ends its transaction. Call it once, when the driver has closed
// its rows.
func (r *Rows[Row]) endStatement(err error) {
	r.source, r.err = nil, err
	if err == nil {
		r.load.meter.AddStatement(r.took)
	}
	if r.tx.Conn != nil {
		defer r.load.prepared(time.Now())
		r.tx.commit()
	}
}

// Close returns the connection to the pool, and the statement's error to the caller.
func (r *Rows[Row]) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.source != nil {
		r.endStatement(r.source.Close())
	}
	if r.tx.Conn != nil && !r.closed {
		r.tx.Release()
	}
	r.closed, r.ahead = true, nil
	if r.err != nil {
		r.load.uncache(r.err) // the loader may go on with a default
	}
	r.load.mu.Lock()
	defer r.load.mu.Unlock()
	delete(r.load.open, r)
	return r.err
}

// endQueries ends what the loader has left open, and lets no other begin.
func (l *Load) endQueries() {
	l.mu.Lock()
	open := slices.Collect(maps.Keys(l.open))
	l.open = nil
	l.mu.Unlock()
	for _, rows := range open {
		_ = rows.Close()
	}
}
