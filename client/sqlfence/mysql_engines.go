package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"time"
)

// myWithoutTransactions finds a table whose changes no rollback undoes, in any database that the user can see.
const myWithoutTransactions = `SELECT 1 FROM information_schema.tables
	WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') AND table_type NOT IN ('VIEW', 'TEMPORARY')
	AND engine NOT IN (SELECT engine FROM information_schema.engines WHERE transactions = 'YES') LIMIT 1`

// engines knows whether all tables of a MySQL server have transactions. That decides the outcome of a write that has lost its
// connection, as it does at its deadline. Such a write must not wait for another connection, so it takes the last answer, which
// the use of the fence refreshes in the background.
type engines struct {
	read func(context.Context, func(Conn) error) error

	mu            sync.Mutex
	asking        chan struct{} // closed at the end of the question; nil if none is under way
	next          time.Time     // of the next question
	known         bool
	transactional bool
}

const (
	enginesEvery   = 5 * time.Second
	enginesTimeout = time.Minute
	// firstEngines is how long a caller whose time is over waits for the first answer.
	firstEngines = 200 * time.Millisecond
)

// refresh begins to ask if that is due. After an error the last answer stays.
func (e *engines) refresh() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.asking != nil || e.known && time.Now().Before(e.next) {
		return
	}
	e.asking = make(chan struct{})
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), enginesTimeout)
		defer cancel()
		var took time.Duration
		err := e.read(ctx, func(tx Conn) error {
			defer func(began time.Time) { took = time.Since(began) }(time.Now())
			return tx.QueryRowContext(ctx, myWithoutTransactions).Scan(new(int))
		})
		e.mu.Lock()
		defer e.mu.Unlock()
		if none := errors.Is(err, sql.ErrNoRows); none || err == nil {
			e.known, e.transactional = true, none
		}
		e.next = time.Now().Add(max(enginesEvery, 100*took)) // with very many tables, the question is expensive
		close(e.asking)
		e.asking = nil
	}()
}

// await is refresh that waits if there is no answer yet, for half of the caller's time.
func (e *engines) await(ctx context.Context) {
	e.refresh()
	e.mu.Lock()
	known, asking := e.known, e.asking
	e.mu.Unlock()
	if known || asking == nil {
		return
	}
	limit := firstEngines
	if end, ok := ctx.Deadline(); ok && ctx.Err() == nil {
		limit = min(time.Until(end)/2, endTimeout)
	}
	select {
	case <-asking:
	case <-time.After(limit):
	}
}

// allTransactional reports whether all tables of the database have transactions. It returns false if there is no answer.
func (e *engines) allTransactional(ctx context.Context) bool {
	e.await(ctx)
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.transactional
}
