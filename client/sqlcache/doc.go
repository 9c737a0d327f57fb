// Package sqlcache caches the results of any SELECT on PostgreSQL, and finds out by itself what they depend on. [Open] does that for
// all queries of a program, which then also reads its own writes:
//
//	db, err := sqlcache.Open(c, "pgx", dsn, sqlcache.Options{})
//
// [Load] does it for the loader of one typed cache, and leaves all other statements as they are:
//
//	db := sqlcache.Postgres(c, pool, sqlcache.Options{})
//	orders := cache.New(c, "order", sqlcache.Load(db, func(ctx context.Context, q sqlcache.Conn, id int64) (Order, error) {
//		return queries.New(q).GetOrder(ctx, id)
//	}))
//
// Both need a follower, `leasectl follow run`, whose mapping has tables = ["public.*"]. Any program may then write. Old values usually end
// within milliseconds of the COMMIT, and within the follower's bound even if that is dead. [DB.Wait] lets a writer read its own commit.
//
// What it does not understand is never cached, such as the clock or the program's own functions. The statement still runs, and the client's
// log has one warning with the reason and the fix.
//
// Package pgxcache does both for pgx's own pool. docs/client/connector.md is the manual.
package sqlcache
