package diskbudget

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

const mb = mebibyte

func TestNext(t *testing.T) {
	type decision struct{ writable, shrink, canCompact, stalled, overdrawn, exhausted, tooSmall bool }
	for name, c := range map[string]struct {
		before Budget
		usage  Usage
		want   decision
	}{
		"little garbage": {
			usage: Usage{Rows: 20 * mb, Files: 30 * mb, Free: 98 * mb},
			want:  decision{writable: true, canCompact: true},
		},
		"more garbage than spare space": {
			usage: Usage{Rows: 20 * mb, Files: 80 * mb, Free: 48 * mb},
			want:  decision{writable: true, canCompact: true, shrink: true},
		},
		"the output of a running compaction is part of the reserve": {
			usage: Usage{Rows: 20 * mb, Files: 103 * mb, Output: 15 * mb, Free: 25 * mb, Busy: true},
			want:  decision{writable: true, canCompact: true, shrink: true},
		},
		"the spare space is used up during a compaction": {
			usage: Usage{Rows: 20 * mb, Files: 101 * mb, Free: 27 * mb, Busy: true},
			want:  decision{canCompact: true, shrink: true, stalled: true},
		},
		"and half of the margin too": {
			usage: Usage{Rows: 20 * mb, Files: 105 * mb, Free: 23 * mb, Busy: true},
			want:  decision{canCompact: true, shrink: true, stalled: true, overdrawn: true},
		},
		"a running compaction still needs room for deleted rows": {
			before: Budget{reserve: 50 * mb},
			usage:  Usage{Rows: 1 * mb, Files: 71 * mb, Free: 57 * mb, Busy: true},
			want:   decision{canCompact: true, shrink: true, stalled: true},
		},
		"a compaction that cannot finish does not hide deletes": {
			before: Budget{reserve: 50 * mb},
			usage:  Usage{Rows: 1 * mb, Files: 71 * mb, Free: 20 * mb, Busy: true},
			want:   decision{writable: true, canCompact: true, shrink: true},
		},
		"replaced tables are still being deleted": {
			before: Budget{Volume: 128 * mb},
			usage:  Usage{Rows: 50 * mb, Files: 60 * mb, Obsolete: 60 * mb, Free: 8 * mb},
			want:   decision{canCompact: true, stalled: true, overdrawn: true},
		},
		"a flush that does not fit keeps nobody waiting": {
			usage: Usage{Rows: 1 * mb, Files: 30 * mb, Logs: 30 * mb, Unflushed: 16 * mb, Free: 3 * mb, Busy: true, Paused: true},
			want:  decision{canCompact: true, exhausted: true, tooSmall: true},
		},
		"the values have outgrown the volume": {
			usage: Usage{Rows: 55 * mb, Files: 55 * mb, Free: 73 * mb},
			want:  decision{writable: true, canCompact: true, tooSmall: true},
		},
		"another program has taken the reserve": {
			usage: Usage{Rows: 20 * mb, Files: 100 * mb, Free: 10 * mb, Busy: true},
			want:  decision{exhausted: true, tooSmall: true},
		},
	} {
		b := c.before.Next(c.usage)
		got := decision{b.Writable() > 0, b.ShouldShrink, b.CanCompact, b.Stalled(), b.Overdrawn(), b.Exhausted(), b.Shortfall(c.usage.Rows) > 0}
		require.Equal(t, c.want, got, name)
	}
}

// A journal that keeps to its budget on a volume of MinVolume must always be able to write or to shrink.
func TestTheSmallestVolumeHasNoDeadEnd(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		rows := rng.Int64N(1 << (20 + rng.IntN(14)))
		compacted := rows + rows/16 + 2*mb
		u := Usage{Rows: rows, Files: compacted, Free: MinVolume(rows) - compacted}
		for range 50 {
			b := Budget{}.Next(u)
			require.True(t, b.CanShrink, "%+v", u)
			require.True(t, b.Writable() > 0 || b.ShouldShrink, "%+v", u)
			if b.Writable() <= 0 {
				break
			}
			written := 1 + rng.Int64N(b.Writable())
			u.Free, u.Files, u.Logs, u.Unflushed = u.Free-written, u.Files+written, u.Logs+written, u.Unflushed+written
			if rng.IntN(3) == 0 { // a flush keeps the logs for reuse
				u.Free, u.Files, u.Unflushed = u.Free-u.Unflushed, u.Files+u.Unflushed, 0
			}
		}
	}
}

func TestAnAmpleBudgetCannotOutgrowItsVolume(t *testing.T) {
	_, ok := Ample(20*mb, 128*mb)
	require.False(t, ok)
	for _, rows := range []int64{0, 20 * mb, 5000 * mb} {
		b, ok := Ample(rows, 4*rows+300*mb)
		require.True(t, ok)
		require.Zero(t, b.Shortfall(rows+b.Writable()))
	}
}
