package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
)

// A cluster may fill values only when all clusters that were installed before it are retired:
//
//	1: W checks a row of the old cluster, and writes v1. 2: the cache comes back as a new cluster, and a program calls
//	Install for it. 3: R loads v0. If it were filled, 4: W commits, and readers get v0.
//
// Install neither fails then, because programs call it at each start, nor retires the old cluster, which may be alive. It
// records the order instead: a row whose cluster is after and the new id, and whose shard is the next free place, from 1.
// A cluster without such a row waits for none. So a stray installation does not stop the cache that is in use, and
// neither do rows that older releases have left.
const (
	after = "(after)"
	// maxName is the width of the column in MySQL. Ids that are cut to the same name share a place, and wait for each other.
	maxName = 64
	// ofTest begins the ids of package clienttest. Tests share a database, so their clusters have no order.
	ofTest = reserved.TestCluster

	notRetired = `token < 9223372036854775807`
)

// IsCluster is the condition for the rows that are fences.
const IsCluster = `cluster NOT LIKE '(%'`

func placeName(cluster string) string { return fmt.Sprintf("%.*s", maxName, after+cluster) }

// TakePlace is the statement that gives a new cluster its place, if another one is not retired. Its transaction must
// exclude other installations, and then create the cluster's first row. literal quotes a string. The migrations have the
// statement, too.
func TakePlace(table, cluster string, literal func(string) string) string {
	return fmt.Sprintf(`INSERT INTO %[1]s (cluster, shard, token) SELECT %[2]s, place, 0
		FROM (SELECT coalesce(max(shard), 0) + 1 AS place FROM %[1]s WHERE cluster LIKE '%[3]s%%') AS p
		WHERE %[4]t AND NOT EXISTS (SELECT 1 FROM %[1]s WHERE cluster = %[5]s)
		AND EXISTS (SELECT 1 FROM %[1]s WHERE %[6]s AND %[7]s AND cluster NOT LIKE '%[8]s%%')`,
		table, literal(placeName(cluster)), after, !strings.HasPrefix(cluster, ofTest), literal(cluster), notRetired, IsCluster, ofTest)
}

// Order is the query for the rows that MayFill and Later take.
func Order(table string) string {
	return `SELECT cluster, max(shard) FROM ` + table + ` WHERE ` + notRetired + ` GROUP BY cluster`
}

// places returns the place of each cluster that is not retired; 0 if it has none.
func places(order [][]string) (map[string]int, error) {
	highest := make(map[string]string, len(order))
	for _, row := range order {
		highest[row[0]] = row[1]
	}
	live := make(map[string]int)
	for cluster := range highest {
		place, err := strconv.Atoi(cmp.Or(highest[placeName(cluster)], "0"))
		if err != nil {
			return nil, err
		}
		if !strings.HasPrefix(cluster, "(") {
			live[cluster] = place
		}
	}
	return live, nil
}

// others returns the sorted ids of the other clusters whose places match.
func others(cluster string, live map[string]int, match func(place int) bool) (list []string) {
	for other, place := range live {
		if other != cluster && !strings.HasPrefix(other, ofTest) && match(place) {
			list = append(list, other)
		}
	}
	slices.Sort(list)
	return list
}

// WithCure extends an ErrNotInstalled by the leasectl command that installs the cluster's fence. database is the flag by which
// that command selects the database. order has the clusters in the fence's table, and is empty if there is no such table.
func WithCure(err error, cluster string, order [][]string, database, schema string) error {
	if schema != "" {
		database += " --schema " + schema
	}
	cure := "run `leasectl fence install " + database + "`"
	live, _ := places(order) // then the installation itself names the others
	if earlier := others(cluster, live, func(int) bool { return true }); len(earlier) > 0 {
		cure = "if the earlier cluster is gone for good, run `leasectl fence install --retire " + strings.Join(earlier, ",") + " " + database + "`"
	}
	return &warning.Cured{Err: err, Cure: cure}
}

// Later returns the clusters that were installed after one, and are not retired.
func Later(cluster string, order [][]string) ([]string, error) {
	live, err := places(order)
	if err != nil || strings.HasPrefix(cluster, ofTest) {
		return nil, err
	}
	return others(cluster, live, func(place int) bool { return place > live[cluster] }), nil
}

// MayFill returns client.ErrRetired if an installed cluster is retired, and client.ErrMustNotFill if an earlier one is not.
func MayFill(cluster string, order [][]string) error {
	live, err := places(order)
	if err != nil {
		return err
	}
	own, ok := live[cluster]
	if !ok {
		return fmt.Errorf("%w: cluster %s is retired; connect to its successor, or start the cache with an empty data directory and a new id",
			client.ErrRetired, cluster)
	}
	earlier := others(cluster, live, func(place int) bool { return place <= own })
	if own == 0 || len(earlier) == 0 {
		return nil
	}
	return fmt.Errorf("%w: writers of a cluster that was installed before %s may still commit; if that cluster is permanently gone, run `leasectl fence install --retire %s`, with --postgres, --mysql or --sqlite",
		client.ErrMustNotFill, cluster, strings.Join(earlier, ","))
}

// WarnIfUnused logs that a cluster which was just installed must not fill. All calls of the program succeed then, so one
// without client.Options.Logger would not learn why it has no hits.
func WarnIfUnused(ctx context.Context, fence client.FenceChecker, cluster string, shards uint32) {
	if err := fence.Installed(ctx, cluster, shards); errors.Is(err, client.ErrMustNotFill) {
		slog.WarnContext(ctx, "leasecache: the fence is installed, but nothing is cached", "error", err)
	}
}
