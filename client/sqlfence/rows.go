package sqlfence

import (
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// errNoRows means that a cluster, or one of its shards, has no row to raise.
var errNoRows = errors.New("no rows")

// retireTimeout limits how long to wait for the writers of a cluster.
const retireTimeout = time.Minute

// usable is dialect.installed for MySQL and SQLite. rows are those of the cluster, in ascending order.
func usable(ctx context.Context, tx Tx, cluster string, shards uint32, rows []rules.Row, others string) error {
	for s := range shards {
		if int(s) >= len(rows) || rows[s].Shard != s {
			return rules.NoRow(cluster, s, clusters(tx.QueryContext(ctx, others)))
		}
	}
	order, err := orderIn(ctx, tx)
	if err != nil {
		return err
	}
	return rules.MayFill(cluster, order)
}

// orderIn is dialect.order for MySQL and SQLite.
func orderIn(ctx context.Context, tx Tx) (order [][]string, err error) {
	highest, err := tx.QueryContext(ctx, rules.Order("leasecache_fence"))
	if err != nil {
		return nil, err
	}
	defer highest.Close()
	for highest.Next() {
		row := make([]string, 2)
		if err := highest.Scan(&row[0], &row[1]); err != nil {
			return nil, err
		}
		order = append(order, row)
	}
	return order, highest.Err()
}
