package sqlfence_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// TestLoadersAgreeWithTheirDriver runs ordinary statements, ids and rows through the bare driver and through each loader.
func TestLoadersAgreeWithTheirDriver(t *testing.T) {
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) {
		s := newSQLite(t)
		createEntries(t, s.db, "text", "text COLLATE NOCASE")
		compareAll(t, way{database: "sqlite", db: s.db, fence: &s.Fence})
	})
	onMySQL(t, func(t *testing.T, s *source) {
		createEntries(t, s.db, "char(36)", "varchar(20)")
		s.db.SetMaxOpenConns(4)
		compareAll(t, way{database: "mysql", db: s.db, fence: &s.Fence})
	})
	if !database.Postgres.Wanted(t) {
		return
	}
	server := database.Postgres.New(t)
	direct := server.DSN("")
	run(t, open(t, "pgx", direct), "CREATE EXTENSION citext")
	createEntries(t, open(t, "pgx", direct), "uuid", "citext")
	viaSQL := func(name, driver, dsn string) {
		t.Run(name, func(t *testing.T) {
			db := open(t, driver, dsn)
			db.SetMaxOpenConns(4)
			db.SetMaxIdleConns(4)
			compareAll(t, way{database: "postgres", db: db, fence: sqlfence.Postgres(db, sqlfence.Options{})})
		})
	}
	viaPgx := func(name, dsn string) {
		viaSQL("stdlib, "+name, "pgx", dsn)
		t.Run("pgxfence, "+name, func(t *testing.T) {
			pool := openPool(t, dsn+"&pool_max_conns=2")
			compareAll(t, way{database: "postgres", pool: pool, native: pgxfence.New(pool, sqlfence.Options{})})
			require.LessOrEqual(t, pool.Stat().NewConnsCount(), int64(2), "a bad id costs no connection")
		})
	}
	viaSQL("lib/pq", "postgres", direct)
	for _, mode := range []string{"cache_statement", "cache_describe", "describe_exec", "exec", "simple_protocol"} {
		viaPgx(mode, direct+"&default_query_exec_mode="+mode)
	}
	if pooler := database.PgBouncer(t, server.Addr); pooler != nil {
		viaSQL("lib/pq behind PgBouncer", "postgres", server.DSN(pooler.Addr)+"&binary_parameters=yes") // or it needs one session
		viaPgx("behind PgBouncer", server.DSN(pooler.Addr)+"&default_query_exec_mode=exec")
	}
}

func openPool(t *testing.T, dsn string) *pgxpool.Pool {
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pool
}

const entries = 14

// createEntries makes two versions of each entry, whose addresses differ in case. Each seventh version has no note.
func createEntries(t *testing.T, db *sql.DB, uuid, caseless string) {
	var rows []string
	for i := range 2 * entries {
		id := i / 2
		mail := []string{"ann", "Ann"}[i%2] + fmt.Sprint(id)
		note := fmt.Sprintf("'note %d'", i)
		if i%7 == 0 {
			note = "NULL"
		}
		rows = append(rows, fmt.Sprintf(`(%d, %d, '%s', '%s', 'c%d', 'a,"{%d} ', %s)`, id, i%2, codeOf(id), mail, id, id, note))
	}
	run(t, db, "CREATE TABLE entry (id int, version int, code "+uuid+", mail "+caseless+", padded char(8), odd varchar(20), note varchar(20))",
		"INSERT INTO entry VALUES "+strings.Join(rows, ","))
}

// code is like the UUID of a library.
type code [16]byte

func codeOf(id int) code { return code{0: 0xab, 15: byte(id)} }

func (c code) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", c[:4], c[4:6], c[6:8], c[8:10], c[10:])
}

func (c code) Value() (driver.Value, error) { return c.String(), nil }

func (c *code) Scan(source any) error {
	_, err := hex.Decode(c[:], []byte(strings.ReplaceAll(fmt.Sprintf("%s", source), "-", "")))
	return err
}

type entryID int32

func (id entryID) String() string { return fmt.Sprint("entry ", int32(id)) }

type (
	// strictRow fails for a NULL.
	strictRow[K any] struct {
		ID   K
		Note string
	}
	lenientRow[K any] struct {
		ID   K
		Note sql.NullString
	}
)

func (r strictRow[K]) id() K  { return r.ID }
func (r lenientRow[K]) id() K { return r.ID }
func (r strictRow[K]) with(id K, note *string) (strictRow[K], error) {
	if note == nil {
		return r, errors.New("NULL")
	}
	return strictRow[K]{id, *note}, nil
}

func (r lenientRow[K]) with(id K, note *string) (lenientRow[K], error) {
	r.ID = id
	if note != nil {
		r.Note = sql.NullString{String: *note, Valid: true}
	}
	return r, nil
}

// entryRow lets the test fill a row without the functions that it tests.
type entryRow[K, V any] interface {
	id() K
	with(id K, note *string) (V, error)
}

func compareAll(t *testing.T, w way) {
	w.client = clienttest.Start(t).Client(client.Options{})
	w.random = rand.New(rand.NewPCG(131, 0))
	numbers, named := []int64{-1, 1 << 40}, []entryID{-1}
	codes := []code{{}}
	var mails, padded, odd []string
	codeTexts := []string{"undefined", code{}.String()}
	for id := range entries + 3 {
		numbers = append(numbers, int64(id))
		named = append(named, entryID(id))
		codes = append(codes, codeOf(id))
		text := codeOf(id).String()
		codeTexts = append(codeTexts, []string{text, strings.ToUpper(text), strings.ReplaceAll(text, "-", ""), "{" + text + "}"}[id%4])
		mails = append(mails, []string{"ann", "Ann", "ANN"}[id%3]+fmt.Sprint(id/2))
		padded = append(padded, fmt.Sprint("c", id/2, strings.Repeat(" ", id%3)))
		odd = append(odd, fmt.Sprintf(`a,"{%d} `, id), []string{"NULL", "", `\`, "'"}[id%4])
	}
	const newest = " ORDER BY version DESC"
	for _, statement := range []string{
		"SELECT id, note FROM entry WHERE id @" + newest,
		"-- name: Get :one\n/* isn't IN (?), or $2? */ SELECT id, note FROM entry WHERE id @ AND odd <> 'IN ($1)'" + newest + " -- the end",
		"WITH found AS (SELECT * FROM entry WHERE id @) SELECT id, note FROM found ORDER BY version;",
		"SELECT id, note FROM entry WHERE id @" + newest + ", id LIMIT 1",
		"SELECT id, max(note) FROM entry WHERE id @ GROUP BY id",
		"SELECT id, note FROM entry WHERE id @ ORDER BY version LIMIT 9 OFFSET 1",
		"SELECT e.id, f.note FROM entry e LEFT JOIN entry f ON f.id = e.id + 7 AND f.version = 1 WHERE e.id @",
	} {
		compare[int64, strictRow[int64]](t, w, statement, numbers)
		compare[int64, lenientRow[int64]](t, w, statement, numbers)
	}
	if w.database == "postgres" {
		compare[int64, lenientRow[int64]](t, w, "SELECT id, (100 / (id - 5))::text FROM entry WHERE id @", numbers)
	}
	compare[entryID, lenientRow[entryID]](t, w, "SELECT id, note FROM entry WHERE id @"+newest, named)
	compare[code, lenientRow[code]](t, w, "SELECT code, note FROM entry WHERE code @"+newest, codes)
	for column, ids := range map[string][]string{"code": codeTexts, "mail": mails, "padded": padded, "odd": odd} {
		compare[string, strictRow[string]](t, w, "SELECT "+column+", note FROM entry WHERE "+column+" @"+newest, ids)
	}
	compareFurtherRows(t, w, "id", []int64{4, 6, 99})
	compareFurtherRows(t, w, "code", []code{codeOf(4), codeOf(6), codeOf(99)})
	compareFurtherRows(t, w, "code", []string{codeOf(4).String(), codeOf(6).String(), codeOf(99).String()})
	compareFurtherRows(t, w, "mail", []string{"Ann4", "Ann6"})
	compareWrongColumns(t, w)
	if w.db != nil {
		compareRowTo(t, w)
	}
}

// way has either db and fence, or pool and native.
type way struct {
	database string
	db       *sql.DB
	fence    *sqlfence.Fence
	pool     *pgxpool.Pool
	native   *pgxfence.Fence
	client   *client.Client
	random   *rand.Rand
}

// conditions returns what stands for the @ of a statement, for one id and for many.
func (w way) conditions() (one string, many []string) {
	switch {
	case w.native != nil:
		return "= $1", []string{"= ANY($1)"}
	case w.database == "postgres":
		return "= $1", []string{"IN ($1)", "= ANY ($1)"}
	}
	return "= ?", []string{"in ( ? )"}
}

func outcomeOf[V any](value V, err error) string {
	switch {
	case errors.Is(err, sql.ErrNoRows), errors.Is(err, cache.ErrNotFound):
		return "missing"
	case err != nil:
		return "error"
	}
	text, _ := json.Marshal(value) // these rows have no type that could fail
	return string(text)
}

func scanEntry[K any, V entryRow[K, V]](row interface{ Scan(...any) error }) (value V, _ error) {
	var id K
	var note *string
	if err := row.Scan(&id, &note); err != nil {
		return value, err
	}
	return value.with(id, note)
}

func compare[K comparable, V entryRow[K, V]](t *testing.T, w way, pattern string, ids []K) {
	ids = slices.Clone(ids)
	w.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	condition, batchConditions := w.conditions()
	statement := strings.Replace(pattern, "@", condition, 1)
	var bare, load, query func(context.Context, K) (V, error)
	if w.native != nil {
		bare = func(ctx context.Context, id K) (V, error) {
			return scanEntry[K, V](w.pool.QueryRow(ctx, statement, id))
		}
		load = pgxfence.Load(w.native, func(ctx context.Context, tx pgx.Tx, id K) (V, error) {
			return scanEntry[K, V](tx.QueryRow(ctx, statement, id))
		})
		query = pgxfence.Query[K](w.native, statement, pgx.RowToStructByPos[V])
	} else {
		bare = func(ctx context.Context, id K) (V, error) {
			return scanEntry[K, V](w.db.QueryRowContext(ctx, statement, id))
		}
		load = sqlfence.Load(w.fence, func(ctx context.Context, tx sqlfence.Conn, id K) (V, error) {
			return scanEntry[K, V](tx.QueryRowContext(ctx, statement, id))
		})
		query = sqlfence.Query[K](w.fence, statement, sqlfence.RowTo[V])
	}

	want := make(map[K]string)
	rows, failures := 0, 0
	for _, id := range ids {
		value, err := bare(ctx(t), id)
		want[id] = outcomeOf(value, err)
		if err == nil {
			rows++
		} else if want[id] == "error" {
			failures++
		}
		assert.Equal(t, want[id], outcomeOf(load(ctx(t), id)), "Load of %v: %s", id, statement)
		assert.Equal(t, want[id], outcomeOf(query(ctx(t), id)), "Query of %v: %s", id, statement)
	}
	require.Greater(t, rows, 3, "the driver finds rows: %s", statement)

	var crowd sync.WaitGroup
	for _, id := range ids {
		crowd.Go(func() { assert.Equal(t, want[id], outcomeOf(query(ctx(t), id)), "%v in a crowd: %s", id, statement) })
	}
	crowd.Wait()

	for _, condition := range batchConditions {
		statement := strings.Replace(pattern, "@", condition, 1)
		var batch func(context.Context, []K) (map[K]V, error)
		if w.native != nil {
			batch = pgxfence.QueryBatch(w.native, statement, pgx.RowToStructByPos[V], V.id)
		} else {
			batch = sqlfence.QueryBatch(w.fence, statement, sqlfence.RowTo[V], V.id)
		}
		cached := cache.NewBatch(w.client, fmt.Sprint("kind", w.random.Int()), batch, cache.Normalize(func(id K) K { return id }))
		found, err := cached.GetMany(ctx(t), ids)
		assert.Equal(t, failures > 0, err != nil, "%v: %s", err, statement)
		for _, id := range ids {
			_, isFound := found[id]
			assert.Equal(t, strings.HasPrefix(want[id], "{"), isFound, "GetMany of %v: %s", id, statement)
			assert.Equal(t, want[id], outcomeOf(cached.Get(ctx(t), id)), "QueryBatch of %v: %s", id, statement)
		}
	}
}
