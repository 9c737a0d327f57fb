package pgsql

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Sweep raises the rows of many shards at once.
type Sweep struct {
	Schema      Schema
	LockTimeout time.Duration
	// Commit sends statements in one message, outside of a transaction, and returns the number of rows of the last one.
	Commit func(ctx context.Context, statements ...string) (int64, error)
	// Read calls fn with a new snapshot of the primary.
	Read ReadFunc
}

// skipLocked leaves a shard with a writer to Schema.Raise. Otherwise:
//
//	1: W is stuck on shard 7. 2: the sweep has locked shards 1 to 6, and waits. 3: their writers wait too.
const skipLocked = ` SKIP LOCKED`

// Raise returns the shards whose rows are committed at their tokens or above. It reads them back, because database/sql shows no
// rows of several statements. A shard that was skipped must not count:
//
//	1: W has locked row 7. 2: its fence is reported. 3: R fills v1. 4: W commits v2.
func (s Sweep) Raise(ctx context.Context, cluster string, tokens map[uint32]uint64) (raised []uint32, _ error) {
	if len(tokens) == 0 {
		return nil, nil
	}
	var shards, values []string
	for shard, token := range tokens {
		if err := rules.Token(token); err != nil {
			return nil, err
		}
		shards = append(shards, strconv.FormatUint(uint64(shard), 10))
		values = append(values, strconv.FormatUint(token, 10))
	}
	wanted := fmt.Sprintf(`FROM %s AS f JOIN unnest('{%s}'::integer[], '{%s}'::bigint[]) AS w (shard, token) USING (shard) WHERE cluster = %s`,
		s.Schema.Table(), strings.Join(shards, ","), strings.Join(values, ","), text(cluster))
	count, err := s.update(ctx, cluster, wanted)
	if count == 0 {
		return nil, err
	}
	raised, err = s.highEnough(ctx, wanted)
	if err != nil || int64(len(raised)) == count {
		return raised, err
	}
	// Another recoverer has raised the rest, and may have stopped waiting for a standby. A later commit covers that one.
	count, err = s.update(ctx, cluster, wanted)
	if count == 0 {
		return nil, err
	}
	return raised, nil
}

// update is one message, so a recoverer that pauses holds no lock. It returns 0 with an error.
func (s Sweep) update(ctx context.Context, cluster, wanted string) (int64, error) {
	free := `SELECT shard, w.token ` + wanted + ` FOR UPDATE OF f` + skipLocked
	count, err := s.Commit(ctx,
		readWrite+`, ISOLATION LEVEL READ COMMITTED`,
		`SET LOCAL synchronous_commit = on`,
		`SET LOCAL lock_timeout = `+strconv.FormatInt(max(1, s.LockTimeout.Milliseconds()), 10),
		`WITH free AS (`+free+`) UPDATE `+s.Schema.Table()+` AS f SET token = GREATEST(f.token, free.token) FROM free
			WHERE f.shard = free.shard AND cluster = `+text(cluster)+s.Schema.unlessOthers())
	if err = GivenUp(err, ctx.Err()); err != nil {
		return 0, fmt.Errorf("sqlfence: fence many shards: %w", explain(err))
	}
	return count, nil
}

const isRaised = ` AND f.token >= w.token`

func (s Sweep) highEnough(ctx context.Context, wanted string) (shards []uint32, err error) {
	var rows [][]string
	err = s.Read(ctx, func(run Session) error {
		rows, err = run.Query(ctx, `SELECT shard `+wanted+isRaised+` ORDER BY shard`)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("sqlfence: read the raised fences: %w", err)
	}
	for _, row := range rows {
		shard, err := strconv.ParseUint(row[0], 10, 32)
		if err != nil {
			return nil, err
		}
		shards = append(shards, uint32(shard))
	}
	return shards, nil
}
