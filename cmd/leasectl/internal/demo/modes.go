package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/bradfitz/gomemcache/memcache"

	"github.com/leasecache/leasecache/client"
)

// Mode is a way to keep a cache in front of a database.
type Mode string

// The modes, in the order in which they run.
const (
	Plain   Mode = "plain"
	Leases  Mode = "leases"
	Intents Mode = "intents"
)

// key returns the key of a product. Each mode has its own keys, so it starts with an empty cache.
func (m Mode) key(id int) string { return fmt.Sprintf("%s:product:%d", m, id) }

// loader reads a product from the database and returns the value to cache.
type loader func(ctx context.Context) ([]byte, error)

// strategy has the reads and writes of a mode.
type strategy struct {
	mode Mode
	// read returns the value of a key, from the cache or from load.
	read func(ctx context.Context, key string, load loader) ([]byte, error)
	// write changes the product in the database, and then the cache. In between it calls committed, which also takes the writer's
	// own time.
	write func(ctx context.Context, id int, key string, committed func(version int64)) error
}

// ttl of the cached products, in seconds: longer than any run.
const ttl = 3600

// plain is cache-aside with an ordinary memcached client. It becomes stale like this:
//
//	1: a reader gets a miss. 2: it reads version 1 from the database. 3: a writer commits version 2 and deletes the key.
//	4: the reader sets the key to version 1, which stays until its TTL ends or the next write.
func plain(mc *memcache.Client, db *productDB) strategy {
	return strategy{Plain, func(ctx context.Context, key string, load loader) ([]byte, error) {
		item, err := mc.Get(key)
		if err == nil {
			return item.Value, nil
		}
		if !errors.Is(err, memcache.ErrCacheMiss) {
			return nil, fmt.Errorf("get %s: %w", key, err)
		}
		value, err := load(ctx)
		if err != nil {
			return nil, err
		}
		if err := mc.Set(&memcache.Item{Key: key, Value: value, Expiration: ttl}); err != nil {
			return nil, fmt.Errorf("set %s: %w", key, err)
		}
		return value, nil
	}, func(ctx context.Context, id int, key string, committed func(int64)) error {
		if err := db.update(ctx, id, committed); err != nil {
			return err
		}
		if err := mc.Delete(key); err != nil && !errors.Is(err, memcache.ErrCacheMiss) {
			return fmt.Errorf("delete %s: %w", key, err)
		}
		return nil
	}}
}

// newClient returns a Leasecache client that fails if the cache fails, instead of reading the database, because the demo is about the
// cache. It also installs the fence for the server's cluster.
func newClient(ctx context.Context, addr string, db *productDB, made *removals) (*client.Client, error) {
	c, err := client.New(client.Options{
		Addr: addr, RequestTimeout: 5 * time.Second, StallTimeout: 10 * time.Second, TTL: ttl * time.Second, RequireCache: true, Fencer: db.fence,
	})
	if err != nil {
		return nil, err
	}
	made.add(func(context.Context) error { return c.Close() })
	info, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	return c, db.fence.Install(ctx, info.ID, info.Shards)
}

// leases is cache-aside whose fills need a lease. In the schedule of plain, the writer's invalidation voids the lease, so the fill of
// step 4 is rejected. Between the COMMIT and the invalidation, readers may still hit version 1.
func leases(c *client.Client, db *productDB) strategy {
	return strategy{Leases, get(c), func(ctx context.Context, id int, key string, committed func(int64)) error {
		if err := db.update(ctx, id, committed); err != nil {
			return err
		}
		return c.Invalidate(ctx, key)
	}}
}

// intents announces every write before the transaction begins. From then until the end of the write, the key is not cached and readers
// use the database, so none hits version 1 after the COMMIT. This costs the statements of the fence, and more reads of the database.
func intents(c *client.Client, db *productDB) strategy {
	return strategy{Intents, get(c), func(ctx context.Context, id int, key string, committed func(int64)) error {
		return c.Update(ctx, []string{key}, func(ctx context.Context, in client.Intents) error {
			return db.fencedUpdate(ctx, in, id, committed)
		})
	}}
}

func get(c *client.Client) func(context.Context, string, loader) ([]byte, error) {
	return func(ctx context.Context, key string, load loader) ([]byte, error) {
		v, err := c.Get(ctx, key, func(ctx context.Context, _ string) (client.Value, error) {
			data, err := load(ctx)
			return client.Value{Data: data}, err
		})
		return v.Data, err
	}
}
