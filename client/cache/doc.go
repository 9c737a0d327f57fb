// Package cache has typed caches: a struct, a list or the settings of a tenant in one line.
//
//	products := cache.New(c, "product", func(ctx context.Context, id int64) (p Product, err error) { // c is a *client.Client
//		err = db.QueryRowContext(ctx, "SELECT name, cents FROM product WHERE id = $1", id).Scan(&p.Name, &p.Cents)
//		return p, err
//	})
//	p, err := products.Get(ctx, 7) // errors.Is(err, cache.ErrNotFound)
//	err = products.Update(ctx, 7, write)
//
// # Loaders
//
// The rules of [client.Loader] apply: a loader reads the primary, in a snapshot of its own, and returns the same for all
// callers. sql.ErrNoRows and [ErrNotFound] mean that there is no such row, which the cache remembers too. So an INSERT is
// an Update as well. Any other error is returned, and nothing is cached.
//
// A Get whose context ends returns at once. Its loader may go on for a moment, so it must not use what the caller closes
// after Get. A panic of a loader is an error that wraps [ErrPanic], with the stack. The functions of [Codec] cannot keep a
// caller either, which costs their hits a goroutine. JSON and gob decode on that of the caller, with the methods of the value's type.
//
// # Values
//
// Values are stored as JSON, and those of type []byte as they are; [Codec] and [Gob] change that. Each caller gets its own
// copy. If a release changes the type or the codec so that older values would be misread, it raises the [Version]. It then
// replaces the older values, one reader for each. Instances of the older release, which may still run, read the newer values
// from the database and leave them in the cache. Both use the same keys, so an invalidation by either reaches both.
//
// # Times
//
// A value lives for ten minutes, see [TTL], and the knowledge that a row is missing for ten seconds, see [MissingTTL]. The
// cache shortens each time by up to a tenth, at random, so that values that were stored together do not expire together.
// Times of a second or more count in whole seconds. Shortly before the end, one caller of Get loads the value again, while others still get the
// old one, which is still right. The time to live limits how long a write past the cache, such as an UPDATE in psql, stays unseen.
//
// # Names
//
// The key of product 7 is product:7, and product@acme:7 for the tenant acme. The tag category:7 is category:7@acme there.
// Programs in other languages and leasectl need these names. Blanks, control characters, % and separators inside of a part
// are written as % and two hexadecimal digits. Keys of more than 218 bytes and tags of more than 32 contain a hash instead,
// so that client.Options.Namespace has room.
package cache
