package database

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/shard"
)

// Raise raises the fence of a shard to at least token. An error is one sentence that says what to do.
func (s *Source) Raise(ctx context.Context, cluster string, id shard.ID, token uint64) error {
	if err := shard.CheckName(cluster); err != nil {
		return fmt.Errorf("the node's cluster: %w", err)
	}
	if err := s.Fence.Fence(ctx, cluster, uint32(id), token); err != nil {
		return s.explain(ctx, cluster, id, err)
	}
	return nil
}

// Token reads the token in the fence row of a shard. An error is one sentence that says what to do.
func (s *Source) Token(ctx context.Context, cluster string, id shard.ID) (token uint64, err error) {
	if err := shard.CheckName(cluster); err != nil { // it rejects all names that would need quoting
		return 0, fmt.Errorf("the node's cluster: %w", err)
	}
	err = s.Fence.Read(ctx, func(tx sqlfence.Tx) error {
		return tx.QueryRowContext(ctx, fmt.Sprintf("SELECT token FROM %s WHERE cluster = '%s' AND shard = %d", s.table, cluster, id)).Scan(&token)
	})
	if err != nil {
		return 0, s.explain(ctx, cluster, id, err)
	}
	return token, nil
}

// Tokens reads the tokens of all fence rows of a cluster. It returns nil after an error, which Raise will then explain.
func (s *Source) Tokens(ctx context.Context, cluster string) map[shard.ID]uint64 {
	if shard.CheckName(cluster) != nil { // it rejects all names that would need quoting
		return nil
	}
	tokens, err := readPairs[shard.ID, uint64](ctx, s, fmt.Sprintf("SELECT shard, token FROM %s WHERE cluster = '%s'", s.table, cluster))
	if err != nil {
		return nil
	}
	return tokens
}

// LacksFence reports whether PostgreSQL certainly has no table for the fence. Unlike a query of that table, it leaves no error in the server's log.
func (s *Source) LacksFence(ctx context.Context) bool {
	if s.Dialect != Postgres {
		return false
	}
	var absent bool
	err := s.DB.QueryRowContext(ctx, "SELECT count(*) = 0 FROM pg_class WHERE relname = 'leasecache_fence'").Scan(&absent)
	return err == nil && absent
}

// RowCounts returns the number of fence rows of each cluster.
func (s *Source) RowCounts(ctx context.Context) (map[string]int64, error) {
	counts, err := readPairs[string, int64](ctx, s, "SELECT cluster, count(*) FROM "+s.table+" GROUP BY cluster")
	maps.DeleteFunc(counts, func(name string, _ int64) bool { return !isCluster(name) })
	return counts, err
}

// readPairs runs a query of two columns, and returns the second column by the first.
func readPairs[K comparable, V any](ctx context.Context, s *Source, query string) (map[K]V, error) {
	pairs := make(map[K]V)
	err := s.Fence.Read(ctx, func(tx sqlfence.Tx) error {
		rows, err := tx.QueryContext(ctx, query)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			var key K
			var value V
			if err := rows.Scan(&key, &value); err != nil {
				return err
			}
			pairs[key] = value
		}
		return rows.Err()
	})
	return pairs, err
}

// explain turns an error into one sentence that says what to do.
func (s *Source) explain(ctx context.Context, cluster string, id shard.ID, err error) error {
	var state interface{ SQLState() string }
	var connect *pgconn.ConnectError
	switch {
	case errors.Is(err, sqlfence.ErrNotInstalled):
		counts, _ := s.RowCounts(ctx) // an error means that there is no table, and so no cluster
		others := slices.Sorted(maps.Keys(counts))
		switch {
		case len(others) == 0:
			return fmt.Errorf("there is no fence in this database: check %s, or install the fence (`leasectl fence install`) for cluster %s", s.Flag, cluster)
		case !slices.Contains(others, cluster):
			return fmt.Errorf("the fence in this database belongs to cluster %s, but --server is a node of %s: check both, or install the fence (`leasectl fence install`) for %s",
				strings.Join(others, ", "), cluster, cluster)
		}
		return fmt.Errorf("the fence has no row for shard %d of cluster %s: install it again (`leasectl fence install`), which does not change existing rows", id, cluster)
	case errors.Is(err, sqlfence.ErrReplica):
		return fmt.Errorf("%s points to a standby, which is read-only: use the primary", s.Flag)
	case errors.As(err, &state) && state.SQLState() == "42501":
		return fmt.Errorf("the user of %s may not change leasecache_fence: GRANT SELECT, UPDATE ON leasecache_fence (%w)", s.Flag, err)
	case errors.As(err, &connect):
		return fmt.Errorf("the database cannot be reached: check %s and that the database is running (%w)", s.Flag, err)
	}
	return fmt.Errorf("the database did not fence shard %d: %w", id, err)
}

// isCluster reports whether a row of the fence belongs to a cluster. One row holds the identity of the database instead.
func isCluster(name string) bool { return shard.CheckName(name) == nil }
