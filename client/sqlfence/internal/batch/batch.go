// Package batch gives each id of QueryBatch the row that Query would give it, with few statements.
package batch

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"log/slog"
	"math/bits"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/client/sqlfence/internal/gate"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

// maxIDs is the size of one statement. It is far below the databases' limits for parameters.
const maxIDs = 1024

// Source is the statement of one loader.
type Source[K comparable, V any] struct {
	// Read runs the statement, also for no ids. For a single id it converts only the first row.
	Read func(ctx context.Context, ids []K) ([]V, error)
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
		rows, err := s.Read(ctx, part)
		switch {
		case err == nil:
			l.assign(part, rows)
		case len(part) == 1 && (errors.Is(err, sql.ErrNoRows) || errors.Is(err, client.ErrNotFound)): // from scan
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

// driverValue returns the id itself if only its driver can convert it.
func driverValue(id any) any {
	args := rules.Arguments(id, false)
	if len(args) != 1 {
		return id
	}
	value, err := driver.DefaultParameterConverter.ConvertValue(args[0])
	if err != nil {
		return id
	}
	return value
}

// fold returns the same for the common spellings of an id: in another case, padded, a UUID without hyphens, an instant in another zone.
func fold(id any) any {
	switch value := driverValue(id).(type) {
	case string:
		const uuidLength = 36
		text := strings.ToLower(strings.TrimRight(value, " "))
		if len(text) == uuidLength {
			return strings.ReplaceAll(text, "-", "")
		}
		return text
	case []byte:
		return string(value)
	case time.Time:
		return value.UTC()
	case int64, float64, bool, nil:
		return value
	}
	return id
}

// readings returns the folded ids of the rows that an id may find. A column may take an instant, its clock time, or only its date:
//
//	1: the ids are 10:00 and 11:00 in zone +01:00. 2: the column has no zone. 3: the row of 10:00 has the instant of the second id.
func readings(id any) []any {
	folded := fold(id)
	if _, isTime := folded.(time.Time); !isTime {
		return []any{folded}
	}
	_, offset := driverValue(id).(time.Time).Zone()
	clockTime := folded.(time.Time).Add(time.Duration(offset) * time.Second)
	return slices.Compact([]any{folded, clockTime, clockTime.Truncate(24 * time.Hour)})
}

// assign gives the rows of a statement to its ids. An id without a row is asked for again, until it is alone or no row comes.
// Otherwise a row in a spelling that only the database knows, or one beyond a LIMIT, would be cached as missing.
func (l *load[K, V]) assign(part []K, rows []V) {
	if len(rows) == 0 {
		return
	}
	if len(part) == 1 {
		l.found[part[0]] = rows[0]
		return
	}
	claims := make(map[any]int, len(part))
	for _, id := range part {
		for _, reading := range readings(id) {
			claims[reading]++
		}
	}
	first := make(map[any]V, len(part))
	for _, row := range slices.Backward(rows) {
		first[fold(l.ID(row))] = row
	}
	var missing []K
	for _, id := range part {
		own := readings(id)
		i := slices.IndexFunc(own, func(reading any) bool {
			_, hasRow := first[reading]
			return hasRow && claims[reading] == 1
		})
		if i >= 0 {
			l.found[id] = first[own[i]]
		} else {
			missing = append(missing, id)
		}
	}
	allAssigned := len(first) == len(part)-len(missing)
	switch {
	case len(missing) == 0, allAssigned && l.Text.Plain && hasOneSpelling(reflect.TypeFor[K]()):
	case len(missing) < len(part):
		l.parts = append(l.parts, missing)
	default:
		l.split(missing)
	}
}

// hasOneSpelling is true for integers and UUIDs.
func hasOneSpelling(t reflect.Type) bool {
	isInteger := t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64
	return isInteger || t.Kind() == reflect.Array && t.Elem().Kind() == reflect.Uint8
}

// split makes quarters. Even if each id needs its own statement in the end, the others then add only a third.
func (l *load[K, V]) split(ids []K) {
	l.parts = slices.AppendSeq(l.parts, slices.Chunk(ids, (len(ids)+3)/4))
}

// isOfSomeID reports whether an id or a row has caused an error. Then the statement works without ids, which it tries
// after 1, 2, 4, … failures.
func (l *load[K, V]) isOfSomeID(ctx context.Context, err error) bool {
	if ctx.Err() != nil || errors.Is(err, gate.ErrExhausted) || l.IsBusy(err) {
		return false
	}
	l.failures++
	if bits.OnesCount(l.failures) > 1 {
		return true
	}
	_, err = l.Read(ctx, nil)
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
