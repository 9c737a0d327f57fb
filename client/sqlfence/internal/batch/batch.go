// Package batch gives each id of QueryBatch its row, with few statements.
package batch

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"math/bits"
	"regexp"
	"slices"
	"sync"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/client/sqlfence/internal/gate"
	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

// maxIDs is the size of one statement. It is far below the databases' limits for parameters.
const maxIDs = 1024

// Source is the statement of one loader.
type Source[K comparable, V any] struct {
	// Read runs the statement, also for no ids. It converts no row after one for which isLast is true; isLast may be nil.
	Read func(ctx context.Context, ids []K, isLast func(V) bool) ([]V, error)
	// ID returns the id of a row.
	ID func(V) K
	// Text is what the statement's text shows.
	Text *sqltext.Batch
	// IsBusy reports whether an error is a timeout, or another sign of an overloaded database. Further statements would add to that.
	IsBusy func(error) bool

	warn sync.Once
}

// Load returns the first row of each id. If only some ids fail, it returns the rows of the others, with a *base.BadIDs.
func (s *Source[K, V]) Load(ctx context.Context, ids []K) (map[K]V, error) {
	size := maxIDs
	if s.Text.Mixes != "" {
		size = 1
		s.warn.Do(func() {
			slog.Warn("leasecache: QueryBatch runs a statement for each id alone, because it may mix the rows of several",
				"error", s.Text.Mixes, "cure", "use GROUP BY or PARTITION BY with the id")
		})
	}
	l := load[K, V]{Source: s, found: make(map[K]V, len(ids)), parts: partition(ids, size)}
	for len(l.parts) > 0 {
		part := l.parts[0]
		l.parts = l.parts[1:]
		rows, err := s.Read(ctx, part, s.untilOwnRow(part))
		switch {
		case err == nil:
			l.assign(part, rows)
		case len(part) == 1 && errors.Is(err, sql.ErrNoRows): // from scan
		case len(ids) == 1 || !l.isOfSomeID(ctx, err):
			return nil, err
		case len(part) == 1:
			l.bad = l.bad.With(part[0], err)
		default:
			l.split(part)
		}
	}
	if l.bad != nil {
		return l.found, l.bad
	}
	return l.found, nil
}

// untilOwnRow ends the rows of a lone id with its own, so that a later bad row does not fail it.
func (s *Source[K, V]) untilOwnRow(part []K) func(V) bool {
	if len(part) != 1 {
		return nil
	}
	own := fold(retain.Value(part[0])) // a shared trip may call the result after the load has returned
	return func(row V) bool { return fold(s.ID(row)) == own }
}

// load is one call of Load.
type load[K comparable, V any] struct {
	*Source[K, V]
	parts    [][]K // the ids of each statement that is still to run
	found    map[K]V
	bad      *base.BadIDs
	failures uint
}

// partition keeps ids apart that the database may take for the same, so that each row of a statement belongs to one id.
func partition[K comparable](ids []K, size int) (parts [][]K) {
	var rounds [][]K
	seen := make(map[K]bool, len(ids))
	similar := make(map[any]int, len(ids))
	for _, id := range ids {
		if seen[id] {
			continue
		}
		seen[id] = true
		key := fold(id)
		round := similar[key]
		similar[key]++
		if round == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[round] = append(rounds[round], id)
	}
	for _, round := range rounds {
		parts = slices.AppendSeq(parts, slices.Chunk(round, size))
	}
	return parts
}

// assign gives the rows of a statement to its ids. An id without a row is asked for again, until it is alone or no row comes.
// Otherwise a row in a spelling that only the database knows, or one beyond a LIMIT, would be cached as missing.
func (l *load[K, V]) assign(part []K, rows []V) {
	if len(rows) == 0 {
		return
	}
	claims := make(map[any]int, len(part))
	for _, id := range part {
		for _, reading := range readings(id) {
			claims[reading]++
		}
	}
	first := make(map[any]V, len(part))
	hasStrays := false // rows of no id that was asked for
	for _, row := range slices.Backward(rows) {
		id := fold(l.ID(row))
		first[id] = row
		hasStrays = hasStrays || claims[id] == 0
	}
	var missing []K
	for _, id := range part {
		own := readings(id)
		i := slices.IndexFunc(own, func(reading any) bool {
			_, hasRow := first[reading]
			return hasRow && claims[reading] == 1
		})
		switch isAlone := len(part) == 1; {
		case i >= 0:
			l.found[id] = first[own[i]]
		case hasOneSpelling(id) && isAlone:
			l.bad = l.bad.With(id, errOtherIDs)
		case hasOneSpelling(id) && l.Text.Plain && !hasStrays: // it has no row
		case isAlone:
			l.found[id] = rows[0]
		default:
			missing = append(missing, id)
		}
	}
	switch {
	case len(missing) == 0:
	case len(missing) < len(part):
		l.parts = append(l.parts, missing)
	default:
		l.split(missing)
	}
}

var errOtherIDs = sqltext.Refusal("it has returned only rows of other ids", "select the id and return it from the last argument, or use Query")

// split makes quarters. Even if each id needs its own statement in the end, the others then add only a third.
func (l *load[K, V]) split(ids []K) {
	l.parts = slices.AppendSeq(l.parts, slices.Chunk(ids, (len(ids)+3)/4))
}

// wrongColumns matches the errors of database/sql and pgx for columns that fit no row. These errors have no types.
var wrongColumns = regexp.MustCompile(`sql: expected \d+ destination arguments|must equal number of destinations|` +
	`dst struct has only \d+ fields|struct doesn't have corresponding row field|cannot find field \S+ in returned row`)

// isOfSomeID reports whether an id or a row has caused an error. Then the statement works without ids, which it tries
// after 1, 2, 4, … failures.
func (l *load[K, V]) isOfSomeID(ctx context.Context, err error) bool {
	if ctx.Err() != nil || errors.Is(err, gate.ErrExhausted) || l.IsBusy(err) || wrongColumns.MatchString(err.Error()) {
		return false
	}
	l.failures++
	if bits.OnesCount(l.failures) > 1 {
		return true
	}
	_, err = l.Read(ctx, nil, nil)
	return err == nil
}

// Recovering returns a scan function whose panic is an error, and so concerns only its own row.
func Recovering[R, V any](scan func(R) (V, error)) func(R) (V, error) {
	return func(row R) (value V, err error) {
		defer func() {
			if p := recover(); p != nil {
				err = typed.Panicked(p)
			}
		}()
		return scan(row)
	}
}
