package integration

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// 1 A value is cached under a key that spells the field Valid of its id. 2 Its row changes. 3 The follower names another key.
func TestSchedule_L25_NullableIDsUnderRules(t *testing.T) {
	w := followed.New(t, database.Postgres, `CREATE TABLE account (id uuid PRIMARY KEY, state text);
		CREATE TABLE word (word text PRIMARY KEY, state text); CREATE TABLE code (id text PRIMARY KEY, state text);
		CREATE TABLE folder (parent uuid, state text); ALTER TABLE folder REPLICA IDENTITY FULL; INSERT INTO folder VALUES (NULL, 'old');
		INSERT INTO account VALUES ('01000000-0000-0000-0000-000000000000', 'old'); INSERT INTO word VALUES ('ann', 'old');
		INSERT INTO code VALUES ('01000000-0000-0000-0000-000000000000', 'old')`)
	w.Map(`tables = ["public.*"]
		rule = [
			{ key = "account:{id:uuid}", from = [{ table = "account" }] },
			{ key = "folder:{parent:uuid}", from = [{ table = "folder" }] },
			{ key = "word:{word}", from = [{ table = "word" }] },
			{ key = "code:{id:uuid}/all", from = [{ table = "code" }] },
		]`)
	w.Start()
	id, word := pgtype.UUID{Bytes: [16]byte{1}, Valid: true}, pgtype.Text{String: "ann", Valid: true}
	checkNullableID(t, w, "account", "id", id, "")
	checkNullableID(t, w, "folder", "parent", pgtype.UUID{}, "")
	checkNullableID(t, w, "code", "id", id, "no rule")
	checkNullableID(t, w, "word", "word", word, "nullable id")

	c := w.Client(client.Options{Strict: true})
	unfollowed := cache.New(c, "unfollowed", func(context.Context, sql.NullString) (int, error) { return 1, nil })
	for range 2 {
		_, err := unfollowed.Get(t.Context(), sql.NullString{String: "ann", Valid: true})
		require.NoError(t, err)
	}
	require.EqualValues(t, 1, c.Stats().Hits)
}

// checkNullableID takes the warning with which the values are not cached, or "" if they are.
func checkNullableID[K comparable](t *testing.T, w *followed.World, table, column string, id K, warning string) {
	c, ctx := w.Client(client.Options{}), t.Context()
	states := cache.New(c, table, func(ctx context.Context, id K) (state string, err error) {
		err = w.Admin.QueryRowContext(ctx, fmt.Sprintf("SELECT state FROM %s WHERE %s IS NOT DISTINCT FROM $1", table, column), id).Scan(&state)
		return state, err
	}, cache.Near())
	reads := func(want string) bool {
		found, err := states.GetMany(ctx, []K{id})
		require.NoError(t, err)
		state, err := states.Get(ctx, id)
		require.NoError(t, err)
		return state == want && found[id] == want
	}
	for range 5 {
		require.True(t, reads("old"))
	}
	require.Equal(t, warning == "", c.Stats().Hits > 0, table)
	require.Equal(t, warning != "", c.Stats().Warnings[warning] > 0, table)
	w.Exec("UPDATE " + table + " SET state = 'new'")
	require.Eventually(t, func() bool { return reads("new") }, 20*time.Second, 10*time.Millisecond, table)
}

func TestAMissingRowIsNoRows(t *testing.T) {
	require.ErrorIs(t, cache.ErrNotFound, sql.ErrNoRows)
	require.ErrorIs(t, cache.ErrNotFound, pgx.ErrNoRows)
	require.NotErrorIs(t, cache.ErrNotFound, fmt.Errorf("no such order: %w", sql.ErrNoRows))
	require.NotErrorIs(t, sql.ErrNoRows, cache.ErrNotFound)
}
