package frameworks

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"net/url"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
)

// CachedGORM replaces gorm.Open(postgres.Open(dsn)). It gives GORM a pool and no driver's name, because with an unknown name,
// AutoMigrate prepares statements that the next new column breaks.
func CachedGORM(c *client.Client, dsn string) (*gorm.DB, error) {
	inner, err := connectorOfGORM(dsn)
	if err != nil {
		return nil, err
	}
	pool := sql.OpenDB(sqlcache.Connector(c, inner, sqlcache.Options{}))
	return gorm.Open(postgres.New(postgres.Config{Conn: pool}))
}

var zoneParameter = regexp.MustCompile(`[\s?&](?:TimeZone|timezone)='?([^\s&']+)`)

// connectorOfGORM does what GORM does only for a pool that it opens itself: it reads columns of the type timestamp in the zone
// of the DSN. The zone of PGTZ does not count, although pgx puts that into the same parameters.
func connectorOfGORM(dsn string) (driver.Connector, error) {
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	parameter := zoneParameter.FindStringSubmatch(" " + dsn)
	if parameter == nil {
		return stdlib.GetConnector(*config), nil
	}
	name, err := url.PathUnescape(parameter[1])
	if err != nil {
		return nil, err
	}
	config.RuntimeParams["timezone"] = name // replaces that of PGTZ
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, err
	}
	useZone := func(_ context.Context, conn *pgx.Conn) error {
		codec := &pgtype.TimestampCodec{ScanLocation: zone}
		conn.TypeMap().RegisterType(&pgtype.Type{Name: "timestamp", OID: pgtype.TimestampOID, Codec: codec})
		return nil
	}
	return stdlib.GetConnector(*config, stdlib.OptionAfterConnect(useZone)), nil
}
