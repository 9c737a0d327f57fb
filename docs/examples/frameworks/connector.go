package frameworks

import (
	"github.com/jmoiron/sqlx"
	"xorm.io/xorm"
	"xorm.io/xorm/dialects"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
)

// RegisterCached comes once, before CachedSQLX or CachedXORM. Those open a database by the name of its driver.
func RegisterCached(c *client.Client) error {
	return sqlcache.Register("cached", c, "pgx", sqlcache.Options{})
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
