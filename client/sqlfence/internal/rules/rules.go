// Package rules has the parts that the fences of all databases and drivers share.
package rules

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/fencing"
)

// ErrNotInstalled is sqlfence.ErrNotInstalled.
var ErrNotInstalled = errors.New("sqlfence: the fence is not installed")

// ErrReplica is sqlfence.ErrReplica.
var ErrReplica = errors.New("sqlfence: the database server is a replica")

// Database is the cluster of a row whose token is the identity of the database, and no fence.
const Database = "(database)"

// Row is a fence row that a writer found.
type Row struct {
	Shard uint32
	Token uint64
}

// Install returns an error if the arguments of Install are invalid.
func Install(cluster string, shards uint32) error {
	if cluster == "" || shards == 0 || shards > math.MaxInt32 {
		return fmt.Errorf("sqlfence: install: invalid cluster %q with %d shards", cluster, shards)
	}
	return nil
}

// Installed returns the error of Installed for that of its statements.
func Installed(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("sqlfence: installed: %w", err)
	if errors.Is(err, ErrNotInstalled) || errors.Is(err, client.ErrMustNotFill) {
		return err
	}
	return fencing.Unanswered{Err: err}
}

// Writer returns an error if a transaction must not begin under these intents. It is marked by
// client.RolledBack, unless an earlier transaction under the intents has an unknown outcome.
func Writer(ctx context.Context, in client.Intents) error {
	if in.OutcomeUnknown() {
		return errors.New("sqlfence: a transaction under these intents ended with an unknown outcome; the next one needs new intents")
	}
	guards := in.Guards()
	if announces := in.AcceptAnnounced(); len(guards) == 0 && len(in.Without()) == 0 && !announces {
		return client.RolledBack(errors.New("sqlfence: the write has no intents"))
	}
	for _, g := range guards {
		if err := Token(g.Token); err != nil {
			return client.RolledBack(err)
		}
	}
	return client.RolledBack(ctx.Err())
}

// Token returns an error if a token does not fit into the column.
func Token(token uint64) error {
	if token > math.MaxInt64 {
		return fmt.Errorf("sqlfence: token %d does not fit into the fence's column", token)
	}
	return nil
}

// Outcome records a commit or an unknown outcome in the intents.
func Outcome(in client.Intents, err error) error {
	switch {
	case err == nil:
		in.MarkCommitted()
	case !client.IsRolledBack(err):
		in.MarkUnknown()
	}
	return err
}

// Commit returns the error of InTx for the error of COMMIT, marked by client.RolledBack if
// rolledBack says that the transaction was rolled back.
func Commit(err error, rolledBack func(error) bool) error {
	switch {
	case err == nil:
		return nil
	case rolledBack(err):
		return client.RolledBack(fmt.Errorf("sqlfence: the database rolled back: %w", err))
	default:
		return fmt.Errorf("sqlfence: the outcome of COMMIT is unknown: %w", err)
	}
}

// Shards returns the shards of the guards, separated by commas.
func Shards(guards []client.Guard) string {
	list := make([]string, len(guards))
	for i, g := range guards {
		list[i] = strconv.FormatUint(uint64(g.Shard), 10)
	}
	return strings.Join(list, ",")
}

// Fenced wraps an error of a recoverer.
func Fenced(shard uint32, token uint64, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("sqlfence: fence shard %d at %d: %w", shard, token, err)
}

// Check compares the rows that a writer found with its guards. It calls others, which returns
// the clusters that have rows, only if a row is missing.
func Check(in client.Intents, rows []Row, others func() []string) error {
	found := make(map[uint32]uint64, len(rows))
	for _, r := range rows {
		found[r.Shard] = r.Token
	}
	for _, g := range in.Guards() {
		token, ok := found[g.Shard]
		if !ok {
			return NoRow(in.Cluster(), g.Shard, others())
		}
		in.Looked(g.Shard, token)
		if token > g.Token {
			return &client.FencedError{Shard: g.Shard, Token: g.Token, Row: token}
		}
	}
	return nil
}

// Announced opens the intents on the keys that the write has announced, and calls check with them. COMMIT may follow only
// if it returns nil.
func Announced(ctx context.Context, in client.Intents, check func(client.Intents) error) error {
	announced, err := in.OpenAnnounced(ctx)
	if err != nil || len(announced.Guards()) == 0 {
		return err
	}
	return check(announced)
}

// Busy is the error of a writer if the fence row of an announced key is locked. The next attempt locks all rows first, in
// ascending order, so that it can wait.
func Busy(err error) error {
	return client.Conflict(fmt.Errorf("sqlfence: the fence row of an announced key is locked: %w", err))
}

// Overtaken is the error of a writer if the database reports that a fence row has changed since
// the writer's snapshot: a newer token, which the writer cannot see, is in the row.
func Overtaken(guards []client.Guard) error {
	return &client.FencedError{Shard: guards[0].Shard, Token: guards[0].Token}
}

// NoRow is the error for a shard without a fence row.
func NoRow(cluster string, shard uint32, others []string) error {
	have := "it is empty"
	switch {
	case slices.Contains(others, cluster):
		have = "it has other rows of that cluster, so the fence was installed for fewer shards"
	case len(others) > 0:
		have = "it has rows of " + strings.Join(others, ", ") + ": another cluster, or this one before it was set up again"
	}
	return fmt.Errorf("%w: leasecache_fence has no row for shard %d of cluster %s (%s); create the rows with `leasectl fence install` or Install",
		ErrNotInstalled, shard, cluster, have)
}

// NoCluster is the error for the retirement of a cluster that has no fence rows.
func NoCluster(cluster string, others []string) error {
	have := "it is empty"
	if len(others) > 0 {
		have = "it has rows of " + strings.Join(others, ", ")
	}
	return fmt.Errorf("%w: leasecache_fence has no rows of cluster %s (%s)", ErrNotInstalled, cluster, have)
}

// NoTable is the error of a database without the fence's table.
func NoTable(err error) error {
	return fmt.Errorf("%w: there is no table leasecache_fence in this database; create it with `leasectl fence install` (--postgres, --mysql or --sqlite) or Install: %w", ErrNotInstalled, err)
}

// NoRight is the error of a database user without rights on the fence's table.
func NoRight(err error) error {
	return fmt.Errorf("the database user lacks privileges on the fence table; GRANT SELECT, UPDATE ON leasecache_fence to it: %w", err)
}
