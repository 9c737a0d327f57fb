package frameworks

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

func openBoth(t *testing.T, c *client.Client, dsn string) (plain, cached *gorm.DB) {
	plain, err := gorm.Open(postgres.Open(dsn))
	require.NoError(t, err)
	cached, err = CachedGORM(c, dsn)
	require.NoError(t, err)
	for _, db := range []*gorm.DB{plain, cached} {
		pool, err := db.DB()
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, pool.Close()) })
	}
	return plain, cached
}

func TestCachedGORMBehavesAsPlainGORM(t *testing.T) {
	w := followed.New(t, database.Postgres, `CREATE TABLE tokens (id int PRIMARY KEY, expires timestamp);
		INSERT INTO tokens SELECT generate_series(1, 9), '2030-01-01 12:00'`).Start()
	dsn := w.Server.DSN("postgres")
	keywords := "user=postgres sslmode=disable host=" + strings.Replace(w.Server.Addr(), ":", " port=", 1) + " "

	zones := []struct{ name, dsn, pgtz, expires string }{
		{"no zone", dsn, "", "2030-01-01T12:00:00Z"},
		{"TimeZone", dsn + "&TimeZone=Asia/Tokyo", "", "2030-01-01T12:00:00+09:00"},
		{"PGTZ", dsn, "Asia/Tokyo", "2030-01-01T12:00:00Z"},
		{"TimeZone among the options", keywords + "options='-c TimeZone=Asia/Tokyo -c jit=off'", "", "2030-01-01T12:00:00+09:00"},
		{"TimeZone and PGTZ", dsn + "&TimeZone=Asia/Tokyo", "America/Lima", "2030-01-01T12:00:00+09:00"},
		{"timezone and PGTZ", dsn + "&timezone=America/Lima", "Asia/Tokyo", "2030-01-01T12:00:00-05:00"},
	}
	for i, zone := range zones {
		t.Run(zone.name, func(t *testing.T) {
			t.Setenv("PGTZ", zone.pgtz)
			c := w.Client(client.Options{Strict: true})
			plain, cached := openBoth(t, c, zone.dsn)
			read := func(db *gorm.DB) (expires, sessionZone string) {
				var token struct{ Expires time.Time }
				require.NoError(t, db.Table("tokens").Where("id = ?", i+1).Take(&token).Error) // programs with other zones must share no results
				require.NoError(t, db.Raw("SHOW TimeZone").Scan(&sessionZone).Error)
				return token.Expires.Format(time.RFC3339), sessionZone
			}
			expires, sessionZone := read(plain)
			require.Equal(t, zone.expires, expires)
			for began := time.Now(); c.Stats().Hits < 3; time.Sleep(time.Millisecond) {
				gotExpires, gotZone := read(cached)
				require.Equal(t, []string{expires, sessionZone}, []string{gotExpires, gotZone})
				require.Less(t, time.Since(began), time.Minute, "it gets no hit")
			}
		})
	}

	t.Run("AutoMigrate", func(t *testing.T) {
		plain, cached := openBoth(t, w.Client(client.Options{}), dsn)
		for table, db := range map[string]*gorm.DB{"plain": plain, "cached": cached} {
			for _, model := range []any{new(struct{ ID int }), new(struct{ ID, Cents int }), new(struct{ ID, Cents, Stock int })} {
				require.NoError(t, db.Table(table).AutoMigrate(model), table)
			}
			require.True(t, db.Migrator().HasColumn(table, "stock"), table)
		}
	})
}
