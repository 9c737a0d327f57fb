// Package cache has typed caches. A cache holds one kind of value,
// such as a struct, a list or the settings of a tenant.
//
//	products := cache.New(c, "product", sqlfence.Query[int64](fence,
//		"SELECT name, cents FROM product WHERE id = $1", sqlfence.RowTo[Product]))
//	p, err := products.Get(ctx, 7) // errors.Is(err, cache.ErrNotFound) if there is no such row
//	err = products.Update(ctx, 7, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
//		_, err := tx.ExecContext(ctx, "UPDATE product SET cents = 150 WHERE id = 7")
//		return err
//	}))
//
// The comment of package [client] shows how to create the client c and the fence.
//
// # Loaders
//
// A loader must follow the rules to which the documentation of package [client] refers. sqlfence.Query and Load
// take care of the snapshot. sql.ErrNoRows and [ErrNotFound] mean that there is no such
// row. The cache remembers that too, so an INSERT also needs an Update. Any other error is returned, and nothing is
// cached.
//
// A loader may read other caches with its context. Its value is then loaded again when the bytes of one of those parts change,
// or when the cache lacks one; see [IgnoreParts]. To outdate values without a change of bytes, use [Generations]. A loader that asks
// for its own value, also through other loaders, gets client.ErrInvalid.
//
// A Get whose context ends returns at once, and its load ends too. The loader may continue, so it must not use anything that the
// caller closes after Get. Its result is dropped, even if it uses context.WithoutCancel.
//
// The calls that have shared such a load begin another one. The key's lease goes to the Get that is likely to wait longest: one that
// has outwaited an earlier loader, or else has the latest deadline. So a patient job can fill a key whose load is too slow for its
// other readers. That fails if a crowd of GetMany takes the lease, or if the job has waited for client.Options.MaxWait.
//
// A panic of a loader becomes an error that wraps [ErrPanic] and includes the stack. Custom codecs (see [Codec]) run in
// a goroutine, so that Get can be cancelled; that costs one goroutine for each hit. JSON and gob decode in the caller's
// goroutine, and call the methods of the value's type there.
//
// # Values
//
// Values are stored as JSON, and those of type []byte as they are; [Codec] and [Gob] change that. Each caller gets its
// own copy. A value that would not come back as the loader returned it is not cached: the caller gets the loader's
// value, and the log a warning that names the field. See [AllowLoss] and client.Options.Strict. By default, a hit also
// keeps the zone of a time, nil apart from empty, and the type in an interface.
//
// A stored value has a fingerprint of its type, and of the statement of a loader such as sqlfence.Query. So a release of
// your program that changes either loads the value again. Raise the [Version] only if values change their meaning in
// another way. All releases use the same keys, so an invalidation by one reaches all.
//
// # Times
//
// A value expires after ten minutes (see [TTL]), and the entry for a missing row after ten seconds (see [MissingTTL]).
// The cache shortens each time by up to a tenth, at random, so that values that were stored together do not expire
// together. Times of a second or more count in whole seconds. Shortly before a value expires, one caller of Get loads
// it again, while the others get the cached value, which is still correct. The TTL limits how long readers get
// a stale value after a write that neither Update nor `leasectl follow` covers.
//
// # Names
//
// The key of product 7 is product:7, and product@acme:7 for the tenant acme. That tenant's tag category:7 is
// category:7@acme. Programs in other languages and leasectl need these names. Spaces, control characters, % and
// separators inside a part are written as % and two hexadecimal digits. Keys of more than 218 bytes and tags of more
// than 32 contain a hash instead, which leaves room for client.Options.Namespace.
package cache
