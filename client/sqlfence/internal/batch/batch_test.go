package batch

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

var errBusy = errors.New("timeout")

// count loads ids from a plain statement, and returns how often that has run.
func count[K comparable](t *testing.T, ids []K, read func([]K) ([]K, error)) (found map[K]K, statements int, err error) {
	source := Source[K, K]{
		Read: func(_ context.Context, ids []K, _ func(K) bool) ([]K, error) {
			statements++
			return read(slices.Clone(ids))
		},
		ID:     func(row K) K { return row },
		Text:   &sqltext.Batch{Plain: true},
		IsBusy: func(err error) bool { return err == errBusy },
	}
	found, err = source.Load(t.Context(), ids)
	return found, statements, err
}

func TestStatementsOfABatch(t *testing.T) {
	ids := make([]int, maxIDs)
	for i := range ids {
		ids[i] = i
	}
	found, statements, err := count(t, ids, func(ids []int) ([]int, error) { return ids[1:], nil })
	require.NoError(t, err)
	require.Len(t, found, maxIDs-1)
	require.Equal(t, 1, statements, "a missing number has no other spelling")

	failure := errors.New("failed")
	found, statements, err = count(t, ids, func(ids []int) ([]int, error) {
		if slices.Contains(ids, 7) {
			return nil, failure
		}
		return ids, nil
	})
	require.Equal(t, map[any]error{7: failure}, err.(*base.BadIDs).Errs)
	require.Len(t, found, maxIDs-1)
	require.Less(t, statements, 25)

	found, _, err = count(t, ids, func(ids []int) ([]int, error) {
		if slices.ContainsFunc(ids, func(id int) bool { return id != 900 }) {
			return nil, failure
		}
		return ids, nil
	})
	require.Len(t, err.(*base.BadIDs).Errs, maxIDs-1)
	require.Equal(t, map[int]int{900: 900}, found, "any number of bad rows fail only themselves")

	for failure, want := range map[error]int{failure: 2, errBusy: 1} {
		_, statements, err = count(t, ids, func([]int) ([]int, error) { return nil, failure })
		require.Equal(t, failure, err)
		require.Equal(t, want, statements, "an error of the statement or the database is not searched for")
	}

	texts, statements, err := count(t, []string{"A", "B ", "c", "none"}, func(ids []string) (rows []string, _ error) {
		for _, id := range ids {
			if id != "none" {
				rows = append(rows, strings.ToLower(id[:1]))
			}
		}
		return rows, nil
	})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"A": "a", "B ": "b", "c": "c"}, texts)
	require.Equal(t, 2, statements)
}

func TestATimeGetsNoOtherTimesRow(t *testing.T) {
	zone := time.FixedZone("", 3600)
	var ids []time.Time
	for hour := range 30 {
		ids = append(ids, time.Date(2027, 1, 1, hour, 0, 0, 0, zone))
	}
	for column, stored := range map[string]func(time.Time) time.Time{
		"timestamptz": time.Time.UTC,
		"timestamp":   func(id time.Time) time.Time { return id.Add(time.Hour).UTC() },
		"date":        func(id time.Time) time.Time { return time.Date(2027, 1, id.Day(), 0, 0, 0, 0, time.UTC) },
	} {
		found, _, err := count(t, ids, func(ids []time.Time) ([]time.Time, error) {
			for i := range ids {
				ids[i] = stored(ids[i])
			}
			return ids, nil
		})
		require.NoError(t, err)
		for _, id := range ids {
			require.Equal(t, stored(id), found[id], column)
		}
	}
}
