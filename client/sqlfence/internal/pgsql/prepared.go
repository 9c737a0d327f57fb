package pgsql

import (
	"context"
	"fmt"
	"strings"

	"github.com/leasecache/leasecache/client"
)

// MaxPrepared is the number of guards up to which a check uses prepared statements.
const MaxPrepared = 8

// Prepared has the statements of Check for a driver that prepares them. Most of the server's work for Check is
// parsing and planning. The lock order is the same: Lock for all guards, then Good for all guards.
//
// One guard needs no Lock, because Good has it as a condition, and a row is only locked after it has met all conditions.
// If a recoverer raises the row while Good waits there, FOR SHARE compares the new token, or fails under REPEATABLE READ.
type Prepared struct {
	Lock string // takes the advisory lock of cluster $1 and shard $2
	Good string // locks and returns the row of that shard, unless it is above token $3
	Must string // is Good, but fails without a row, so that the server skips the rest of a batch
}

// Prepared returns the statements for the schema.
func (s Schema) Prepared() Prepared {
	lock := `SELECT pg_advisory_xact_lock_shared(` + lockKeyOf("$1::text", "$2::integer") + `)`
	good := `SELECT FROM ` + s.Table() + ` WHERE cluster = $1 AND shard = $2 AND token <= $3 AND (` + lock + `) IS NOT NULL FOR SHARE`
	return Prepared{Lock: lock + OnPrimary, Good: good, Must: `SELECT 1 / (EXISTS (` + good + `))::integer AS zero_if_fenced`}
}

// The parts of GoodOf that keep a recoverer out.
const (
	afterLocks = ` AND (SELECT count(pg_advisory_xact_lock_shared(%s)) FROM unnest(ARRAY[%s]) AS s) > 0`
	lockRows   = ` ORDER BY shard FOR SHARE`
)

// GoodOf is Prepared.Lock and Prepared.Good for n guards in one statement, for a driver that sends no batches. Its parameters
// are those of Arguments. The subquery takes all advisory locks before the first row has met its conditions.
func (s Schema) GoodOf(n int) string {
	var shards, tokens []string
	for i := range n {
		shard, token := 2+2*i, 3+2*i
		shards = append(shards, fmt.Sprintf("$%d::integer", shard))
		tokens = append(tokens, fmt.Sprintf("WHEN $%d THEN $%d::bigint", shard, token))
	}
	list := strings.Join(shards, ", ")
	good := fmt.Sprintf(`SELECT FROM %s WHERE cluster = $1 AND shard IN (%s) AND token <= CASE shard %s END`, s.Table(), list, strings.Join(tokens, " "))
	good += fmt.Sprintf(afterLocks, lockKeyOf("$1::text", "s"), list)
	return good + lockRows
}

// Arguments returns the cluster, and then the shard and the token of each guard.
func Arguments(in client.Intents) []any {
	args := []any{in.Cluster()}
	for _, g := range in.Guards() {
		args = append(args, int64(g.Shard), int64(g.Token))
	}
	return args
}

// Checked returns the result of a check whose statements have locked good rows, or have failed with err.
func (s Schema) Checked(ctx context.Context, run Session, in client.Intents, good int64, err error) error {
	if err == nil && good == int64(len(in.Guards())) && len(in.Without()) == 0 {
		return nil
	}
	return s.compare(ctx, run, in, err, "")
}

// OtherSession reports whether a prepared statement does not exist, or does already, as it happens behind a pool.
func OtherSession(err error) bool {
	state := State(err)
	return state == "26000" || state == "42P05"
}
