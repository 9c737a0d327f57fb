package journal

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// 1. Another program takes most of the disk. 2. A compaction fills the rest, and waits for more.
// 3. No delete can be logged.
func TestSchedule_D16_ACompactionThatDoesNotFitGivesItsSpaceBack(t *testing.T) {
	d, db := create(t)
	for i := range 60 { // two flushes with the same keys, so that the tables cannot just be moved
		commit(t, db, fmt.Sprint(i%30), strings.Repeat("x", 100_000))
	}
	require.NoError(t, db.db.Flush())
	require.NoError(t, db.compact(t.Context()))
	commit(t, db, "0", "")
	commit(t, db, "9", "")
	require.NoError(t, db.db.Flush())
	require.Eventually(t, func() bool { return db.measure(0).Obsolete == 0 }, time.Minute, time.Millisecond)

	d.leaveFree(1_000_000)
	compacted := make(chan error, 1)
	go func() { compacted <- db.compact(t.Context()) }()
	select {
	case err := <-compacted:
		require.ErrorIs(t, err, errNoRoom)
	case <-time.After(10 * time.Second):
		d.capacity.Store(0)
		require.Fail(t, "the compaction waits for space", "afterwards: %v", <-compacted)
	}
	require.Eventually(t, func() bool { return db.config.freeSpace() > 900_000 }, time.Minute, time.Millisecond)
	db.Delete([]byte("1"))
	require.NoError(t, db.Commit())
	require.Len(t, d.afterPowerFailure().rows(t), 29)

	d.capacity.Store(0)
	require.NoError(t, db.compact(t.Context()))
}
