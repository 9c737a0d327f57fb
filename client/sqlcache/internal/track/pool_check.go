package track

import (
	"context"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// This file checks that the program's pool reads the tables that the follower and the derivations mean.

var (
	errOtherDatabase = unfollowed("the follower of this client's namespace follows another database",
		"check the pool's address, or give each database a namespace with its own mapping and follower")
	errOtherPath = &sqldeps.Refusal{
		Reason: "the connections of its pool differ in their search_path",
		Cure: "read through Cache.Tenant, and name the schema in the statement or give each tenant a pool and a DB; " +
			"if the path has changed for all, renew the connections and run `leasectl flush --prefix sql:`",
	}
	errOtherTables = &sqldeps.Refusal{
		Reason: "its names mean other tables on some connections of its pool",
		Cure:   "give no temporary table the name of a followed one",
	}
)

// identityBytes has room for the results under the last few announcements.
const identityBytes = 8 << 10

// Owns implements deps.Database. Checking the loads is not enough:
//
//	1: staging has its own database, but the cache and namespace of production. 2: production fills a key. 3: staging gets a hit.
func (db *DB) Owns(ctx context.Context, announcement parts.Digest) bool {
	a := db.found.Load()
	if !a.covers(announcement) {
		a, _ = db.announcement(ctx) // the load that follows reports a problem
	}
	if !a.covers(announcement) {
		return false
	}
	return db.identity.Load() != nil && !db.disowns(a) || db.checkPool(ctx, a, db.patience(ctx)) == nil
}

// Session implements deps.Database.
func (db *DB) Session() string {
	if session := db.session.Load(); session != nil {
		return *session
	}
	return ""
}

// disowns reports whether the pool is known to read other rows than the values under an announcement have.
func (db *DB) disowns(a *announcement) bool {
	identity := db.identity.Load()
	return identity != nil && *identity != a.Database || a.mixedPaths.Load()
}

// checkPool asks the pool for its database, but only now and then while that is the wrong one.
func (db *DB) checkPool(ctx context.Context, a *announcement, patience time.Duration) error {
	if a.mixedPaths.Load() {
		return errOtherPath
	}
	_, err := db.identities.get(ctx, a.Nonce, patience, func(ctx context.Context) (none struct{}, _ error) {
		var database, session string
		if err := db.pool.queryRow(ctx, "SELECT "+sqldeps.Identity+", "+sqldeps.LoaderSession, nil, &database, &session); err != nil {
			db.WarnOfRejection("database", err)
			return none, err
		}
		return none, db.identify(a, database, session)
	})
	if err == nil && db.disowns(a) { // a derivation has found another database since
		db.identities.forget(a.Nonce)
		return errOtherDatabase
	}
	return err
}

// identify notes what a connection has reported, and compares its database with the announced one.
func (db *DB) identify(a *announcement, database, session string) error {
	db.session.Store(&session)
	db.identity.Store(&database)
	if database != a.Database {
		return errOtherDatabase
	}
	return nil
}

// The numbers of rows that checkOfTables selects.
const (
	otherTables = iota + 1
	otherPath
	sameTables
)

// checkOfTables returns SQL that tells whether the statement's names mean its tables on a connection. It is sent together with BEGIN, and
// then drivers return only the number of its rows.
func (d *derivation) checkOfTables() string {
	return fmt.Sprintf("; SELECT FROM generate_series(1, CASE WHEN %s <> %d THEN %d WHEN %s THEN %d ELSE %d END)",
		sqldeps.SearchPath, d.searchPath, otherPath, d.statement.SameTables, sameTables, otherTables)
}

// failedCheck returns the error for a result of checkOfTables, and decides whether to derive the statement again.
//
// The search path may have changed once, for all connections. If it changes again, it probably depends on the caller, and so would the values.
// Then nothing is cached until the next announcement. Other tables usually come from a migration, which the follower is about to announce.
func (db *DB) failedCheck(d *derivation, result int64) error {
	if result == otherPath {
		d.under.otherPath.Store(true)
		if d.repeated {
			d.under.mixedPaths.Store(true)
		}
		db.derivations.forget(d.key)
		return errOtherPath
	}
	d.otherTables.CompareAndSwap(nil, new(time.Now()))
	if time.Since(*d.otherTables.Load()) < settleTime {
		return errSettling
	}
	db.derivations.forget(d.key)
	return errOtherTables
}
