package frameworks

import (
	"database/sql"
	_ "embed"
	"os"
	"testing"

	"entgo.io/ent/dialect"
	entsql "entgo.io/ent/dialect/sql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/jmoiron/sqlx"
	"github.com/stretchr/testify/require"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/pgdialect"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(database.Run(tests{m})) }

// tests removes the binaries after the tests.
type tests struct{ m *testing.M }

func (t tests) Run() int { return process.Main(t.m) }

//go:embed schema.sql
var schema string

// open returns an empty shop on PostgreSQL, with a cache.
func open(t *testing.T) (*client.Client, *sqlfence.Fence, *sql.DB) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		t.SkipNow()
	}
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	_, err = db.Exec(schema)
	require.NoError(t, err)

	fence := sqlfence.Postgres(db, sqlfence.Options{})
	return clienttest.Start(t).Client(client.Options{Fencer: fence, Strict: true}), fence, db
}

// TestProducts: with each framework, a reader gets what was written last, from a cache that had the old value.
func TestProducts(t *testing.T) {
	type fence = *sqlfence.Fence
	for name, with := range map[string]func(t *testing.T, c *client.Client, f fence, db *sql.DB) Products{
		"sqlc": func(_ *testing.T, c *client.Client, f fence, _ *sql.DB) Products { return NewSQLC(c, f) },
		"sqlx": func(_ *testing.T, c *client.Client, f fence, db *sql.DB) Products {
			return NewSQLX(c, f, sqlx.NewDb(db, "pgx"))
		},
		"bun": func(_ *testing.T, c *client.Client, f fence, db *sql.DB) Products {
			return NewBun(c, f, bun.NewDB(db, pgdialect.New()))
		},
		"ent": func(_ *testing.T, c *client.Client, f fence, db *sql.DB) Products {
			return NewEnt(c, f, entsql.OpenDB(dialect.Postgres, db))
		},
		"gorm": func(t *testing.T, c *client.Client, f fence, db *sql.DB) Products {
			return NewGORM(c, f, openGORM(t, db, false))
		},
		// GORM then prepares all statements, also those of the fence.
		"gorm with PrepareStmt": func(t *testing.T, c *client.Client, f fence, db *sql.DB) Products {
			return NewGORM(c, f, openGORM(t, db, true))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, f, db := open(t)
			p := with(t, c, f, db)
			price := func(id, want int64) {
				t.Helper()
				got, err := p.Price(t.Context(), id)
				require.NoError(t, err)
				require.Equal(t, want, got)
				v, err := c.Peek(t.Context(), key(id))
				require.NoError(t, err)
				require.Equal(t, client.Hit, v.Status, "the price is cached")
			}
			_, err := p.Price(t.Context(), 1)
			require.ErrorIs(t, err, client.ErrNotFound)
			id, err := p.Add(t.Context(), 10)
			require.NoError(t, err)
			require.EqualValues(t, 1, id)
			price(id, 10)
			require.NoError(t, p.SetPrice(t.Context(), id, 20))
			price(id, 20)

			err = p.SetPrice(t.Context(), id, -1)
			require.ErrorContains(t, err, "product_price_check")
			require.True(t, client.IsRolledBack(err), "%v", err)
			price(id, 20)
			require.Equal(t, uint64(2), c.Stats().Committed)
			require.Zero(t, c.Stats().Unknown)
		})
	}
}

func openGORM(t *testing.T, db *sql.DB, prepare bool) *gorm.DB {
	g, err := gorm.Open(postgres.New(postgres.Config{Conn: db}), &gorm.Config{PrepareStmt: prepare, Logger: logger.Discard})
	require.NoError(t, err)
	return g
}

// TestModelOutsideOfUpdate: the hook of the model rejects a write without intents.
func TestModelOutsideOfUpdate(t *testing.T) {
	_, _, db := open(t)
	require.ErrorContains(t, openGORM(t, db, false).Create(&Product{Price: 10}).Error, "outside of an update")
	var rows int
	require.NoError(t, db.QueryRow("SELECT count(*) FROM product").Scan(&rows))
	require.Zero(t, rows)
}

// TestCachedQueries: with each framework, a read is cached, and shows a write that the cache was not told of.
func TestCachedQueries(t *testing.T) {
	w := followed.New(t, database.Postgres, schema).Start()
	c := w.Client(client.Options{Strict: true})
	db := sqlcache.Postgres(c, w.Admin, sqlcache.Options{})
	for name, prices := range map[string]*cache.Cache[int64, int64]{
		"sqlc":                  QueriedWithSQLC(c, db),
		"gorm":                  QueriedWithGORM(c, db, openGORM(t, w.Admin, false)),
		"gorm with PrepareStmt": QueriedWithGORM(c, db, openGORM(t, w.Admin, true)),
	} {
		for _, step := range []struct {
			write string
			want  int64
			err   error
		}{
			{"DELETE FROM product", 0, cache.ErrNotFound},
			{"INSERT INTO product OVERRIDING SYSTEM VALUE VALUES (1, 10)", 10, nil},
			{"UPDATE product SET price = 20", 20, nil},
		} {
			w.Exec(step.write)
			require.NoError(t, db.Wait(t.Context()))
			loads := c.Stats().Loads
			for range 3 {
				got, err := prices.Get(t.Context(), 1)
				require.ErrorIs(t, err, step.err, name)
				require.Equal(t, step.want, got, name)
			}
			require.Equal(t, loads+1, c.Stats().Loads, name)
		}
	}
}
