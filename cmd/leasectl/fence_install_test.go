package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

// fourShards returns the admin port of a fake cluster with 4 shards.
func fourShards(t *testing.T) (server string) {
	server, _, _ = admin(t, api.PathOwners, http.StatusOK, api.Owners{Cluster: "6f1c", Shards: []api.Owner{{Shard: 0}, {Shard: 1}, {Shard: 2}, {Shard: 3}}})
	return server
}

// testInstall runs the command twice, and checks that a writer of the last shard can then begin.
func testInstall(t *testing.T, flag, dsn string, fence *sqlfence.Fence) {
	t.Helper()
	server := fourShards(t)
	in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: "6f1c", Shard: 3})
	require.NoError(t, err)
	write := func() error { return fence.InTx(context.Background(), in, func(sqlfence.Tx) error { return nil }) }
	require.ErrorIs(t, write(), sqlfence.ErrNotInstalled)
	for range 2 {
		code, out, errs := leasectl(t, "fence", "install", flag, dsn, "--server", server)
		require.Zero(t, code, errs)
		require.Contains(t, out, "each of 4 shards of cluster 6f1c")
		require.Contains(t, out, "others    none")
		require.NoError(t, write())
	}
	code, out, errs := leasectl(t, "fence", "install", flag, dsn, "--cluster", "other", "--shards", "2", "-o", "json")
	require.Zero(t, code, errs)
	var done struct {
		Rows    int64
		Others  []string
		Warning string
	}
	require.NoError(t, json.Unmarshal([]byte(out), &done))
	require.Equal(t, []string{"6f1c"}, done.Others)
	require.EqualValues(t, 2, done.Rows)
	require.Contains(t, done.Warning, "`leasectl fence install --retire 6f1c`")

	third := []string{"fence", "install", flag, dsn, "--cluster", "third", "--shards", "2", "--server", server}
	code, out, errs = leasectl(t, third...)
	require.Zero(t, code, errs)
	require.Contains(t, out, "--retire 6f1c,other`")
	code, _, _ = leasectl(t, append(third, "--retire", "6f1c,third")...)
	require.Equal(t, 2, code)
	require.NoError(t, write())
	code, out, errs = leasectl(t, append(third, "--retire", "6f1c,other")...)
	require.Zero(t, code, errs)
	require.NotContains(t, out, "warning")
	require.Regexp(t, "flushed +no: .* is not a node of this cluster.*`leasectl flush ", out)
	require.ErrorIs(t, write(), client.ErrFenced)
}

func TestFenceInstallOnSQLite(t *testing.T) {
	file := filepath.Join(t.TempDir(), "my shop.db")
	code, _, errs := leasectl(t, "fence", "install", "--sqlite", file, "--server", fourShards(t))
	require.Equal(t, 2, code)
	require.Contains(t, errs, "no such file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	db, err := sql.Open("sqlite", file)
	require.NoError(t, err)
	defer db.Close()
	testInstall(t, "--sqlite", file, sqlfence.SQLite(db, sqlfence.Options{}))
}

func TestFenceInstallOnPostgreSQL(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	dsn, _ := database.Postgres.DSN(t)
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	defer db.Close()
	testInstall(t, "--postgres", dsn+"&channel_binding=prefer", sqlfence.Postgres(db, sqlfence.Options{}))
}

func TestFenceInstallOnMariaDB(t *testing.T) {
	if !database.MariaDB.Wanted(t) {
		return
	}
	dsn := database.MariaDB.New(t).DSN("")
	db, err := sql.Open("mysql", dsn)
	require.NoError(t, err)
	defer db.Close()
	testInstall(t, "--mysql", dsn, sqlfence.MySQL(db, sqlfence.Options{}))
}

func TestFenceInstallPrint(t *testing.T) {
	server := fourShards(t)
	for _, database := range []string{"postgres", "mysql", "sqlite"} {
		code, out, errs := leasectl(t, "fence", "install", "--print", database, "--server", server)
		require.Zero(t, code, errs)
		require.Contains(t, out, "CREATE TABLE IF NOT EXISTS leasecache_fence")
		require.Contains(t, out, "'6f1c'")
		require.NotContains(t, out, "1024")
	}
}

func TestFenceInstallBadUsage(t *testing.T) {
	for _, args := range []string{
		"", "--sqlite a --postgres b", "--print oracle", "--sqlite a --cluster x", "--sqlite a --shards 3", "--sqlite a --cluster x' --shards 3",
	} {
		code, out, errs := leasectl(t, append([]string{"fence", "install"}, strings.Fields(args)...)...)
		require.Equal(t, 2, code, args)
		require.Empty(t, out)
		require.NotEmpty(t, errs)
	}
	closed := process.ReserveAddr(t)
	for args, want := range map[string]int{
		"--postgres postgres://u:secret@" + closed + "/x": 1, "--mysql u:secret@tcp(" + closed + ")/x": 1,
		"--mysql u:secret@" + closed: 2, "--mysql u:secret@tcp(" + closed + ")/": 2,
	} {
		code, _, errs := leasectl(t, append([]string{"fence", "install", "--cluster", "x", "--shards", "3"}, strings.Fields(args)...)...)
		require.Equal(t, want, code, args)
		require.NotContains(t, errs, "secret")
	}
	empty, _, _ := admin(t, api.PathOwners, http.StatusOK, api.Owners{})
	code, _, errs := leasectl(t, "fence", "install", "--print", "sqlite", "--server", empty)
	require.Equal(t, 1, code)
	require.Contains(t, errs, "has not joined a cluster yet")
	code, out, _ := leasectl(t, "fence")
	require.Zero(t, code)
	require.Contains(t, out, "install")
}
