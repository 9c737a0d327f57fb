package pgsql

import (
	"context"

	"github.com/leasecache/leasecache/client"
)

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
