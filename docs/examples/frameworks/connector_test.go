package frameworks

import (
	"testing"
	"time"

	"entgo.io/ent/dialect"
	entsql "entgo.io/ent/dialect/sql"
	"github.com/stretchr/testify/require"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/pgdialect"
	"gorm.io/gorm"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/docs/examples/frameworks/queries"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// TestConnector: each framework gets hits without a change, and reads its own writes.
func TestConnector(t *testing.T) {
	w := followed.New(t, database.Postgres, schema+"INSERT INTO product (price) VALUES (0)").Start()
	c, ctx := w.Client(client.Options{Strict: true}), t.Context()
	dsn := w.Server.DSN("postgres")
	db, err := sqlcache.Open(c, "pgx", dsn, sqlcache.Options{})
	require.NoError(t, err)
	defer db.Close()
	b, e := bun.NewDB(db, pgdialect.New()), entsql.OpenDB(dialect.Postgres, db)
	require.NoError(t, RegisterCached(c))
	g, err := CachedGORM(c, dsn)
	require.NoError(t, err)
	x, err := CachedSQLX(dsn)
	require.NoError(t, err)
	defer x.Close()
	engine, err := CachedXORM(dsn)
	require.NoError(t, err)
	defer engine.Close()
	pool, err := OpenPool(ctx, dsn)
	require.NoError(t, err)
	defer pool.Close()
	catalog, err := NewCatalog(c, pool)
	require.NoError(t, err)
	defer catalog.Close()

	type Note struct{ gorm.Model }
	for range 3 {
		require.NoError(t, g.AutoMigrate(new(Note)))
		require.True(t, g.Migrator().HasTable(new(Note)))
		_, err = b.NewDropTable().Table("notes").Exec(ctx)
		require.NoError(t, err)
		require.False(t, g.Migrator().HasTable(new(Note)))
	}

	reads := map[string]func(price *int64) error{
		"sqlc":            func(price *int64) (err error) { *price, err = queries.New(db).GetPrice(ctx, 1); return err },
		"sqlc on pgxpool": func(price *int64) (err error) { *price, err = catalog.Price(ctx, 1); return err },
		"sqlx":            func(price *int64) error { return x.Get(price, "SELECT price FROM product WHERE id = $1", 1) },
		"bun": func(price *int64) error {
			return b.NewSelect().Table("product").Column("price").Where("id = ?", 1).Scan(ctx, price)
		},
		"gorm": func(price *int64) error {
			return g.Table("product").Select("price").Where("id = ?", 1).Take(price).Error
		},
		"xorm": func(price *int64) error {
			_, err := engine.Table("product").Cols("price").Where("id = ?", 1).Get(price)
			return err
		},
		"ent": func(price *int64) error {
			query, args := build.Select("price").From(entsql.Table("product")).Where(entsql.EQ("id", 1)).Query()
			var rows entsql.Rows
			if err := e.Query(ctx, query, args, &rows); err != nil {
				return err
			}
			defer rows.Close()
			return entsql.ScanOne(rows, price)
		},
	}
	for i, write := range []func(price int64) error{
		func(price int64) error { return catalog.SetPrices(ctx, map[int64]int64{1: price}) },
		func(price int64) error {
			_, err := x.NamedExec("UPDATE product SET price = :price", Product{Price: price})
			return err
		},
		func(price int64) error {
			_, err := b.NewUpdate().Model(&bunProduct{ID: 1, Price: price}).WherePK().Exec(ctx)
			return err
		},
		func(price int64) error { return g.Table("product").Where("id = ?", 1).Update("price", price).Error },
		func(price int64) error {
			_, err := engine.Table("product").Where("id = ?", 1).Update(map[string]any{"price": price})
			return err
		},
	} {
		require.NoError(t, write(int64(i+1)))
		for name, read := range reads {
			for began, hits := time.Now(), c.Stats().Hits; c.Stats().Hits == hits; time.Sleep(time.Millisecond) {
				var price int64
				require.NoError(t, read(&price), name)
				require.EqualValues(t, i+1, price, name)
				require.Less(t, time.Since(began), time.Minute, "%s gets no hit", name)
			}
		}
	}
}
