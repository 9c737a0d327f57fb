package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestPathsLeaveEachKeyItsValue(t *testing.T) {
	process.NeedsTime(t)
	addr := process.Start(t, process.Options{}).Listen
	w := Workload{Conns: 4, Depth: 8, Keys: 200, Size: 100}
	fill := w
	fill.InTurn, fill.Sets = true, 1
	play := func(w Workload, run func(*Generator) (Result, error)) Result {
		g, err := New(addr, w)
		require.NoError(t, err)
		defer g.Close()
		r, err := run(g)
		require.NoError(t, err)
		require.NoError(t, g.Finish())
		require.NoError(t, g.CheckWritten(addr))
		return r
	}
	allKeys := func(g *Generator) (Result, error) { return g.RunKeys(int(w.Keys)) }
	play(fill, allKeys)
	for _, w.Dialect = range []Dialect{Lease, Meta} {
		for _, w.Path = range []Path{Cycle, CycleWithIntent, Hit} {
			r := play(w, func(g *Generator) (Result, error) { return g.Run(20 * time.Millisecond) })
			require.Positive(t, r.Keys)
			require.Zero(t, play(Workload{Conns: 1, Keys: w.Keys, Size: w.Size, InTurn: true}, allKeys).Misses)
		}
	}
}

func TestAStageChecksItsReplies(t *testing.T) {
	for reply, c := range map[string]struct {
		kind  kind
		token uint64
	}{
		"LE O1a2b L77 e10000\r\n":      {leaseGranted, 77},
		"HD O1a2b L5\r\n":              {intentOpened, 5},
		"VA 0 f0 c9 O1a2b W\r\n\r\n":   {vivified, 9},
		"WT O1a2b e10\r\n":             {kind: leaseGranted},
		"LE O1a2b\r\n":                 {kind: leaseGranted},
		"NS O1a2b\r\n":                 {kind: fillStored},
		"VA 100 f0 c9 O1a2b\r\nvvvvvv": {kind: vivified},
	} {
		check := checker{Counts: new(Counts)}
		check.begin()
		check.steps = append(check.steps, step{kind: c.kind})
		_, err := check.consume([]byte(reply))
		if c.token == 0 {
			require.ErrorIs(t, err, ErrRubbish, reply)
			continue
		}
		require.NoError(t, err, reply)
		require.Equal(t, []uint64{c.token}, check.tokens)
		require.Zero(t, check.Keys, "a key counts at its fill")
	}
}
