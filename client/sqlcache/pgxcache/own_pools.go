package pgxcache

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// ownPools are those of connector.OwnPools.
type ownPools struct{ derivations, barriers *pgxpool.Pool }

func openOwnPools(like *pgxpool.Pool) (own ownPools, err error) {
	if own.derivations, err = openOwnPool(like.Config()); err != nil {
		return own, err
	}
	if own.barriers, err = openOwnPool(like.Config()); err != nil {
		own.derivations.Close()
	}
	return own, err
}

// openOwnPool keeps all that makes a connection, such as BeforeConnect and AfterConnect. It drops the hooks that prepare a
// connection for one caller.
func openOwnPool(config *pgxpool.Config) (*pgxpool.Pool, error) {
	if o := config.New2Options; o != nil {
		o.MaxConns, o.MinConns, o.MinIdleConns = 1, new(int32), new(int32)
		o.MaxConnLifetime, o.MaxConnLifetimeJitter = new(track.ConnectionLife), new(time.Duration)
		o.PrepareConn, o.AfterRelease = nil, nil
		return pgxpool.New2(context.Background(), config.ConnString(), *o)
	}
	config.MaxConns, config.MinConns, config.MinIdleConns = 1, 0, 0
	config.MaxConnLifetime, config.MaxConnLifetimeJitter = track.ConnectionLife, 0
	//lint:ignore SA1019 programs still set BeforeAcquire
	config.BeforeAcquire, config.PrepareConn, config.AfterRelease = nil, nil, nil
	return pgxpool.NewWithConfig(context.Background(), config)
}

func (own ownPools) forConnector() connector.OwnPools {
	return connector.OwnPools{
		Derivations: connsOf(own.derivations),
		Barriers:    connsOf(own.barriers),
		WithBackend: func(ctx context.Context, use func(connector.Backend) error) error {
			return own.derivations.AcquireFunc(ctx, func(acquired *pgxpool.Conn) error { return use(newBackend(acquired.Conn())) })
		},
	}
}

func (own ownPools) close() {
	own.derivations.Close()
	own.barriers.Close()
}
