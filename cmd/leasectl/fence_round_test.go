package main

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Shards are fenced at the same time. While a writer delays the fence of the first one, the others are fenced, and all are reported in
// their order.
func TestAWriterDelaysOnlyItsOwnShard(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		require.NoError(t, w.fence.Install(t.Context(), testCluster, 4))
		code, _, errs := leasectl(t, "--server", w.Admin, "flush", "--doubt", "--yes")
		require.Zero(t, code, errs)
		lock := map[string]string{"--postgres": " FOR SHARE", "--mysql": " LOCK IN SHARE MODE"}[w.flags[0]]
		if lock == "" {
			return // SQLite has one writer at a time
		}
		writer, err := w.db.Begin()
		require.NoError(t, err)
		defer func() { _ = writer.Rollback() }()
		var token uint64
		require.NoError(t, writer.QueryRow("SELECT token FROM leasecache_fence WHERE cluster = '"+testCluster+"' AND shard = 0"+lock).Scan(&token))
		var out string
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			code, out, errs = w.run("run", "--all")
		}()
		require.Eventually(t, func() bool {
			rows := w.rows()
			require.Zero(t, rows[0])
			return rows[1] > 0 && rows[2] > 0 && rows[3] > 0
		}, time.Minute, 5*time.Millisecond)
		require.NoError(t, writer.Rollback())
		<-ended
		require.Zero(t, code, errs)
		fenced := regexp.MustCompile(`shard (\d) is fenced`).FindAllStringSubmatch(out, -1)
		require.Len(t, fenced, 4)
		for i := range fenced {
			require.Equal(t, strconv.Itoa(i), fenced[i][1])
		}
	})
}

// open opens the database that w.flags select, as a command does.
func (w *fencedWorld) open() *database.Source {
	var db cli.DatabaseFlags
	*map[string]*string{"--postgres": &db.Postgres, "--mysql": &db.MySQL, "--sqlite": &db.SQLite}[w.flags[0]] = w.flags[1]
	src, err := db.Open()
	require.NoError(w.t, err)
	w.t.Cleanup(src.Close)
	return src
}

// With many shards the rows are read once. A row that is higher than the fence, from a former life of the cluster, is reported.
func TestFenceWithKnownRows(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		const shards = 32
		w.Process = process.Start(t, process.Options{Flags: []string{"--shards", fmt.Sprint(shards), "--cluster-id", testCluster}})
		require.NoError(t, w.fence.Install(t.Context(), testCluster, shards))
		epoch := fetched[api.Shards](w, api.PathShards).Shards[2].Epoch + 7
		former := uint64(epoch) << 40
		require.NoError(t, w.fence.Fence(t.Context(), testCluster, 2, former))
		src := w.open()
		rows := src.Tokens(t.Context(), testCluster)
		require.Len(t, rows, shards)
		require.Equal(t, []uint64{0, former}, []uint64{rows[1], rows[2]})
		require.Empty(t, src.Tokens(t.Context(), "c'1"))

		code, _, errs := leasectl(t, "--server", w.Admin, "flush", "--doubt", "--yes")
		require.Zero(t, code, errs)
		code, _, errs = w.run("run", "--all")
		require.Zero(t, code, errs)
		rows = src.Tokens(t.Context(), testCluster)
		require.Positive(t, rows[1])
		require.EqualValues(t, former, rows[2])
		for _, s := range fetched[api.Shards](w, api.PathShards).Shards {
			require.Equal(t, s.Shard == 2, s.Epoch > epoch, "the epoch of shard %d is %d", s.Shard, s.Epoch)
		}
	})
}
