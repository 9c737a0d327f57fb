package frameworks

import (
	"github.com/jmoiron/sqlx"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"xorm.io/xorm"
	"xorm.io/xorm/dialects"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
)

// RegisterCached comes once, before any of the following functions. Those open a database by the name of its driver.
func RegisterCached(c *client.Client) error {
	return sqlcache.Register("cached", c, "pgx", sqlcache.Options{})
}

// CachedGORM takes its dialect from package postgres.
func CachedGORM(dsn string) (*gorm.DB, error) {
	return gorm.Open(postgres.New(postgres.Config{DriverName: "cached", DSN: dsn}))
}

// CachedSQLX tells sqlx how the driver spells parameters.
func CachedSQLX(dsn string) (*sqlx.DB, error) {
	sqlx.BindDriver("cached", sqlx.DOLLAR)
	return sqlx.Open("cached", dsn)
}

// CachedXORM tells xorm to treat the driver as pgx. xorm allows that only once.
func CachedXORM(dsn string) (*xorm.Engine, error) {
	dialects.RegisterDriver("cached", dialects.QueryDriver("pgx"))
	return xorm.NewEngine("cached", dsn)
}
