package main

import (
	"context"
	"database/sql"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// A role with its own schema has installed the fence there. The administrator has no such schema, and must not install
// another one, and a second one from an earlier version must not be raised while writers check the first.
func TestFenceInAnotherSchema(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		if w.flags[0] != "--postgres" {
			return
		}
		_, err := w.db.Exec("CREATE SCHEMA app")
		require.NoError(t, err)
		app := sqlfence.Postgres(w.db, sqlfence.Options{Schema: "app"})
		require.NoError(t, app.Install(t.Context(), testCluster, 4))
		token := w.doubt("k1")
		install := []string{"install", "--cluster", testCluster, "--shards", "4"}
		code, _, errs := w.run(install...)
		require.Equal(t, 1, code)
		require.Contains(t, errs, "schema app has the table")
		require.Contains(t, errs, "--schema")

		_, err = w.db.Exec("CREATE TABLE leasecache_fence AS SELECT * FROM app.leasecache_fence")
		require.NoError(t, err)
		code, out, errs := w.run("run", "--all")
		require.Equal(t, 1, code, out)
		require.Contains(t, errs, "the schemas public and app both have")
		require.Equal(t, "QU X", w.send("lg k1"))

		w.flags = append(w.flags, "--schema", "app")
		code, _, errs = w.run(install...)
		require.Zero(t, code, errs)
		code, _, errs = w.run("run", "--all")
		require.Zero(t, code, errs)
		require.Contains(t, w.send("lg k1"), "LE L")
		var row uint64
		require.NoError(t, w.db.QueryRow("SELECT max(token) FROM app.leasecache_fence WHERE cluster = '"+testCluster+"'").Scan(&row))
		require.Equal(t, token+1, row)
	})
	code, out, errs := leasectl(t, "fence", "install", "--print", "postgres", "--schema", "app", "--cluster", "c", "--shards", "4")
	require.Zero(t, code, errs)
	require.Contains(t, out, `CREATE TABLE IF NOT EXISTS "app"."leasecache_fence"`)
	code, _, _ = leasectl(t, "fence", "install", "--sqlite", "x", "--schema", "app", "--cluster", "c", "--shards", "4")
	require.Equal(t, 2, code)
}

// A cluster came back empty, with another id. Nothing is installed for it before the writers of the old one are rejected.
func TestFenceInstallRetiresOldCluster(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	dsn, _ := database.Postgres.DSN(t)
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	defer db.Close()
	fence := sqlfence.Postgres(db, sqlfence.Options{})
	require.NoError(t, fence.Install(t.Context(), "old", 4))
	write := func(cluster string) error {
		in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: cluster, Shard: 3})
		require.NoError(t, err)
		return fence.InTx(context.Background(), in, func(sqlfence.Tx) error { return nil })
	}
	install := func(retire string) (int, string, string) {
		return leasectl(t, "fence", "install", "--postgres", dsn, "--cluster", "new", "--shards", "4", "--retire", retire)
	}
	code, _, errs := install("odl")
	require.Equal(t, 1, code)
	require.Contains(t, errs, "no rows of cluster odl (it has rows of old)")
	require.ErrorIs(t, write("new"), sqlfence.ErrNotInstalled)
	require.NoError(t, write("old"))
	code, _, errs = install("new")
	require.Equal(t, 2, code)
	require.Contains(t, errs, "the running cluster")

	code, out, errs := install("old")
	require.Zero(t, code, errs)
	require.Contains(t, out, "old: its writers are rejected permanently")
	require.Contains(t, out, "others    none")
	require.ErrorIs(t, write("old"), client.ErrFenced)
	require.NoError(t, write("new"))
	code, _, _ = leasectl(t, "fence", "install", "--print", "postgres", "--cluster", "new", "--shards", "4", "--retire", "old")
	require.Equal(t, 2, code)
}
