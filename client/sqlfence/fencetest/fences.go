package fencetest

import (
	"database/sql"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// schedule_H10a: the fence of a slow recoverer arrives late.
func schedule_H10a_RowIsNeverLowered(t *testing.T, s *source) {
	s.installed(t)
	require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 5))
	require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 3))
	require.Equal(t, uint64(5), s.row(t, 3))
	require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 5), "a fence succeeds also if the row is already high enough")
	require.ErrorIs(t, s.InTx(ctx(t), intents(t, 3, 4), set(ctx(t), 1)), client.ErrFenced)
}

// schedule_H10b: a missing row cannot be locked, so writers and recoverers fail, and the error says what to do.
func schedule_H10b_NoRowNoWrite(t *testing.T, s *source) {
	notInstalled := func(also string) {
		t.Helper()
		in := intents(t, 15, 10)
		err := s.InTx(ctx(t), in, never(t))
		require.ErrorIs(t, err, sqlfence.ErrNotInstalled)
		require.ErrorContains(t, err, "leasectl fence install")
		require.ErrorContains(t, err, also)
		require.True(t, client.IsRolledBack(err), "nothing was written, so the key may open")
		require.False(t, in.OutcomeUnknown())
		err = s.Fence.Fence(ctx(t), cluster, 15, 10)
		require.ErrorIs(t, err, sqlfence.ErrNotInstalled)
		require.ErrorContains(t, err, "leasectl fence install")
		require.ErrorContains(t, err, also)
	}
	notInstalled("no table")
	require.NoError(t, s.Install(ctx(t), "another", shards))
	notInstalled("rows of another")
	require.NoError(t, s.Install(ctx(t), cluster, 15)) // one row too few
	notInstalled("fewer shards")
	require.NoError(t, s.Install(ctx(t), cluster, 16))
	require.NoError(t, s.InTx(ctx(t), intents(t, 15, 10), set(ctx(t), 1)))
}

// schedule_H10b: the error names the clusters that have rows. Ids are case-sensitive.
func schedule_H10b_ErrorNamesOtherClusters(t *testing.T, s *source) {
	require.NoError(t, s.Install(ctx(t), "6F1C00AA", shards))
	require.ErrorContains(t, s.InTx(ctx(t), intents(t, 3, 10), never(t)), "rows of 6F1C00AA")
	_, err := s.Admin.Exec("DELETE FROM leasecache_fence")
	require.NoError(t, err)
	require.ErrorContains(t, s.InTx(ctx(t), intents(t, 3, 10), never(t)), "it is empty")
	require.ErrorContains(t, s.Fence.Fence(ctx(t), cluster, 3, 10), "it is empty")
}

// schedule_H10c: the recoverer waits for the writer that has already checked the row, and then reads in a new
// snapshot.
func schedule_H10c_ReadAfterFenceSeesLastWrite(t *testing.T, s *source) {
	s.installed(t)
	s.onLevels(t, func(t *testing.T, f Fence, token uint64) {
		w := s.write(t, f, token, int64(token))
		fenced := make(chan error, 1)
		go func() { fenced <- s.Fence.Fence(ctx(t), cluster, 3, token+1) }()
		require.NoError(t, waits(t, fenced, "the fence", func() { close(w.let) }))
		require.NoError(t, <-w.wrote)
		require.EqualValues(t, token, s.value(t))
		require.ErrorIs(t, f.InTx(ctx(t), intents(t, 3, token), set(ctx(t), 1)), client.ErrFenced)
		require.EqualValues(t, token, s.value(t))
	})
}

// onLevels runs a test with a writer at every isolation level, each time with a token above the row.
func (s *source) onLevels(t *testing.T, test func(t *testing.T, f Fence, token uint64)) {
	for i, level := range append([]sql.IsolationLevel{sql.LevelDefault}, s.Levels...) {
		t.Run(level.String(), func(t *testing.T) {
			test(t, s.fence(t, sqlfence.Options{Isolation: level}), uint64(100*(i+1)))
		})
	}
}

// schedule_H10c: however writers and recoverers overlap, every read that begins after a fence sees all committed
// writes with smaller tokens, and a later write with a smaller token fails.
func schedule_H10c_WritersAndRecoverersAtOnce(t *testing.T, s *source) {
	s.installed(t)
	s.onLevels(t, func(t *testing.T, f Fence, first uint64) {
		for round := range uint64(20) {
			token := 1000*first + 10*round
			wrote := make(chan error, 1)
			go func() {
				time.Sleep(time.Duration(round) * 50 * time.Microsecond)
				wrote <- f.InTx(ctx(t), intents(t, 3, token), set(ctx(t), int64(token)))
			}()
			require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, token+1))
			seen := s.value(t)
			switch err := <-wrote; {
			case err == nil:
				require.EqualValues(t, token, seen, "the write was committed, but the read after the fence did not see it")
			case client.IsRolledBack(err):
				require.Less(t, seen, int64(token))
			default:
				t.Fatal(err)
			}
			require.Equal(t, seen, s.value(t), "the value changed after the fence")
		}
	})
}

// schedule_H10d: the fence is raised after the writer's transaction has begun, but before it checks the row. The
// recoverer waits for W1, and W2 waits behind the recoverer.
func schedule_H10d_EveryIsolationLevelSeesFence(t *testing.T, s *source) {
	s.installed(t)
	s.onLevels(t, func(t *testing.T, f Fence, token uint64) {
		// On a busy machine W2 may check the row before the recoverer requests its lock, and rightly succeed.
		// Then the schedule is repeated with longer pauses.
		for pause := 50 * time.Millisecond; !s.writesBehindAFence(t, f, token, pause); pause *= 2 {
			require.Less(t, pause, 5*time.Second, "the write always succeeds")
			token += 2
		}
		require.NoError(t, f.InTx(ctx(t), intents(t, 3, token+1), set(ctx(t), 2)))
	})
}

// writesBehindAFence tests that a writer which arrives behind a waiting fence is rejected. It returns false if W2 was faster than the
// recoverer.
func (s *source) writesBehindAFence(t *testing.T, f Fence, token uint64, pause time.Duration) bool {
	w1 := s.write(t, s.Fence, token, 1)
	fenced, w2 := make(chan error, 1), make(chan error, 1)
	var raised atomic.Bool
	go func() {
		err := s.Fence.Fence(ctx(t), cluster, 3, token+1)
		raised.Store(true)
		fenced <- err
	}()
	err := waits(t, fenced, "the recoverer", func() {
		time.Sleep(pause)
		go func() {
			w2 <- f.InTx(ctx(t), intents(t, 3, token), func(Tx) error {
				if raised.Load() {
					t.Error("the write ran after the fence")
				}
				return nil
			})
		}()
		time.Sleep(pause)
		close(w1.let)
	})
	require.NoError(t, err)
	require.NoError(t, <-w1.wrote)
	if err = <-w2; err == nil {
		return false
	}
	require.ErrorIs(t, err, client.ErrFenced)
	require.True(t, client.IsRolledBack(err))
	return true
}

// schedule_H10e: the check is at top level, so no savepoint of the write releases its lock.
func schedule_H10e_SavepointKeepsLock(t *testing.T, s *source) {
	s.installed(t)
	s.onLevels(t, func(t *testing.T, f Fence, token uint64) {
		fenced := make(chan error, 1)
		require.NoError(t, f.InTx(ctx(t), intents(t, 3, token), func(tx Tx) error {
			go func() { fenced <- s.Fence.Fence(ctx(t), cluster, 3, token+1) }()
			for _, q := range []string{"SAVEPOINT a", "UPDATE things SET n = 77", "ROLLBACK TO SAVEPOINT a", "SAVEPOINT b", "RELEASE SAVEPOINT b"} {
				require.NoError(t, tx.Exec(ctx(t), q), q)
				select {
				case err := <-fenced:
					t.Fatalf("the fence did not wait after %s: %v", q, err)
				case <-time.After(50 * time.Millisecond):
				}
			}
			return tx.Exec(ctx(t), "UPDATE things SET n = n + 1")
		}))
		require.NoError(t, <-fenced)
		require.Less(t, s.value(t), int64(77))
	})
}

// schedule_H10f: the expired intent of k1 must not pass the check with the newer intent of k2.
func schedule_H10f_SmallestTokenCounts(t *testing.T, s *source) {
	s.installed(t)
	require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 20))
	err := s.InTx(ctx(t), intents(t, 3, 30, 10), never(t))
	var fe *client.FencedError
	require.ErrorAs(t, err, &fe)
	require.Equal(t, client.FencedError{Shard: 3, Token: 10, Row: 20}, *fe)
	require.True(t, client.IsRolledBack(err))
	require.NoError(t, s.InTx(ctx(t), intents(t, 3, 30, 20), set(ctx(t), 1)), "a fence at a token is not above it")
	require.NoError(t, s.InTx(ctx(t), intents(t, 4, 1), set(ctx(t), 2)), "another shard")
	require.NoError(t, s.Install(ctx(t), "another", shards))
	require.Zero(t, func() (n uint64) {
		require.NoError(t, s.Admin.QueryRow("SELECT max(token) FROM leasecache_fence WHERE cluster = 'another'").Scan(&n))
		return n
	}(), "clusters have separate rows")
}

// schedule_H10h: writers and recoverers reject tokens that do not fit into the column.
func schedule_H10h_TokensThatDoNotFit(t *testing.T, s *source) {
	s.installed(t)
	require.Error(t, s.Fence.Fence(ctx(t), cluster, 3, 1<<63))
	require.True(t, client.IsRolledBack(s.InTx(ctx(t), intents(t, 3, 1<<63), never(t))))
	require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, maxToken))
	require.Equal(t, uint64(maxToken), s.row(t, 3))
	require.NoError(t, s.InTx(ctx(t), intents(t, 3, maxToken), set(ctx(t), 1)))
}

// schedule_R12: the row is from a former life of the cluster, and above all tokens of this one. All writes fail, and
// the error has the token above which the owner must raise the shard.
func schedule_R12_FenceOfFormerLife(t *testing.T, s *source) {
	s.installed(t)
	future := uint64(9)<<40 | 7
	require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, future))
	in := intents(t, 3, 8<<40|9)
	err := s.InTx(ctx(t), in, never(t))
	var fe *client.FencedError
	require.ErrorAs(t, err, &fe)
	require.Equal(t, future, fe.Row)
	require.True(t, client.IsRolledBack(err))
	require.NoError(t, s.InTx(ctx(t), intents(t, 3, 10<<40), set(ctx(t), 1)))
}

// schedule_H10i: writers overlap without a gap, and the fence must still get its turn.
func schedule_H10i_FenceIsNotStarved(t *testing.T, s *source) {
	s.installed(t)
	stop := make(chan struct{})
	var began atomic.Int32
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			time.Sleep(time.Duration(i) * 50 * time.Millisecond)
			for {
				select {
				case <-stop:
					return
				default:
				}
				err := s.InTx(ctx(t), intents(t, 3, 100), func(Tx) error {
					began.Add(1)
					time.Sleep(200 * time.Millisecond)
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	require.Eventually(t, func() bool { return began.Load() >= 2 }, 5*time.Second, time.Millisecond)
	start := time.Now()
	err := s.Fence.Fence(ctx(t), cluster, 3, 50)
	took := time.Since(start)
	close(stop)
	wg.Wait()
	require.NoError(t, err)
	require.Less(t, took, 2*time.Second)
}

// schedule_R13: writers with overlapping sets of shards, and recoverers of each shard, run at the same time.
func schedule_R13_ManyShardsDoNotDeadlock(t *testing.T, s *source) {
	s.installed(t)
	f := s.Open(t, Opening{Conns: 20})
	var wg sync.WaitGroup
	for w := range 6 {
		wg.Go(func() {
			for i := range 10 {
				var list []client.Intent
				for k := range 5 {
					list = append(list, client.Intent{Key: fmt.Sprint("k", k), Token: 1000, Cluster: cluster, Shard: uint32((w*7 + i + k*5) % shards)})
				}
				in, err := client.NewIntents(list...)
				if err == nil {
					err = f.InTx(ctx(t), in, nothing)
				}
				if err != nil {
					t.Error(err)
				}
			}
		})
		wg.Go(func() {
			for i := range 10 {
				if err := f.Fence(ctx(t), cluster, uint32((w*3+i)%shards), uint64(i)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
}
