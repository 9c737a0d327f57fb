package sqlcache_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
)

// These tests are about results that depend on who reads, or when.

type settingKey struct{}

// poolOfCallers returns a pool that runs the statement in a caller's context whenever it takes a connection. It counts its connections.
func poolOfCallers(t *testing.T, dsn string, opened *atomic.Int64) *sql.DB {
	apply := func(ctx context.Context, conn *pgx.Conn) error {
		statement, _ := ctx.Value(settingKey{}).(string)
		_, err := conn.Exec(ctx, statement)
		return err
	}
	return tracedPool(t, dsn, tracer{}, stdlib.OptionResetSession(apply), stdlib.OptionAfterConnect(func(ctx context.Context, conn *pgx.Conn) error {
		opened.Add(1)
		return apply(ctx, conn)
	}))
}

// Q15: 1 Ann and Bob read one key. 2 Ann's loader reads a table with row security. 3 Bob gets her result.
func TestSchedule_Q15_RefusedLoadsAreNotShared(t *testing.T) {
	w := smallWorld(t)
	w.Exec(`ALTER TABLE author ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON author USING (name = current_setting('app.name'));
		CREATE ROLE app LOGIN; GRANT SELECT ON author TO app`)
	pool := poolOfCallers(t, strings.Replace(w.Server.DSN("postgres"), "//postgres", "//app", 1), new(atomic.Int64))
	pool.SetMaxIdleConns(10)
	p := newProgram(t, w, pool, client.Options{})
	names := cache.New(p.c, "name", sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, _ int) (name string, err error) {
		err = q.QueryRowContext(ctx, "SELECT name FROM author").Scan(&name)
		if name == "Bob" {
			err = errors.New("no entry for Bob")
		}
		return name, err
	}))
	pages := cache.New(p.c, "page", names.Get)
	plain := cache.New(p.c, "plain", names.Get, cache.IgnoreParts())
	many := func(ctx context.Context, id int) (string, error) {
		all, err := plain.GetMany(ctx, []int{id})
		if err == nil && len(all) == 0 {
			err = cache.ErrNotFound
		}
		return all[id], err
	}
	readTogether := func() {
		var readers sync.WaitGroup
		for name, want := range map[string]string{"Ann": "Ann<nil>", "Bob": "no entry for Bob", "Eve": cache.ErrNotFound.Error()} {
			ctx := context.WithValue(t.Context(), settingKey{}, "SET app.name = '"+name+"'")
			for _, get := range []func(context.Context, int) (string, error){names.Get, pages.Get, plain.Get, many} {
				readers.Go(func() {
					for i := 0; i < 50 && assert.Equal(t, want, fmt.Sprint(get(ctx, 1))); i++ {
					}
				})
			}
		}
		readers.Wait()
	}
	readTogether() // without a follower, the statement is not even derived
	w.Start()
	readTogether()
	require.Contains(t, p.log.String(), "row security")
}

// Q16: 1 Staging has its own database, but the cache of production. 2 Production fills a key. 3 Staging gets a hit.
func TestSchedule_Q16_NoHitsFromAnotherDatabase(t *testing.T) {
	w := smallWorld(t).Start()
	w.Exec("CREATE DATABASE staging")
	var prepared atomic.Int64
	copied := tracedPool(t, w.Server.DSN("staging"), tracer{before: func(text string) { prepared.Add(int64(strings.Count(text, "PREPARE"))) }})
	_, err := copied.Exec(smallSchema + "; UPDATE author SET name = 'Eve'")
	require.NoError(t, err)
	read := func(pool *sql.DB, want string) (loads int64, _ *program) {
		p := newProgram(t, w, pool, client.Options{})
		names := p.cacheOf(authorOfBook)
		p.isCached(cache.New(p.c, "page", names.Get), 1, want)
		all, err := names.GetMany(t.Context(), []int{1})
		require.NoError(t, err)
		require.Equal(t, want, all[1])
		return p.loads.Load(), p
	}
	_, production := read(w.Admin, "Ann")
	loads, staging := read(copied, "Eve")
	require.EqualValues(t, 3, loads)
	staging.requireWarning(1, "another database")
	require.Zero(t, prepared.Load())
	production.kinds = 0
	loads = production.loads.Load()
	production.isCached(production.cacheOf(authorOfBook), 1, "Ann")
	require.Equal(t, loads, production.loads.Load(), "the values of production stay")
	loads, live := read(w.Admin, "Ann")
	require.EqualValues(t, 1, loads, "a new program loads one value of a kind")

	sqlcache.Postgres(live.c, copied, sqlcache.Options{})
	require.True(t, live.isCached(live.cacheOf(authorOfBook), 1, "Ann"), "beside another database of the same client")
}

func TestSearchPathForEachCaller(t *testing.T) {
	w := smallWorld(t)
	w.Exec("CREATE SCHEMA other; SET LOCAL search_path = other;" + smallSchema + "; UPDATE author SET name = 'Eve'")
	w.Map(`tables = ["*.*"]`)
	var opened atomic.Int64
	p := newProgram(t, w.Start(), poolOfCallers(t, w.Server.DSN("postgres"), &opened), client.Options{})
	p.pool.SetMaxOpenConns(1)
	names := p.cacheOf(authorOfBook)
	read := func(tenant, schema, want string) {
		got, err := names.Tenant(tenant).Get(context.WithValue(t.Context(), settingKey{}, "SET search_path = "+schema), 1)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for i := range 5 {
		read(fmt.Sprint("a", i), "public", "Ann")
		read(fmt.Sprint("b", i), "other", "Eve")
	}
	read("a0", "other", "Eve") // by now the client takes no hits
	p.requireWarning(1, "search_path")
	require.EqualValues(t, 1, opened.Load())
}

// Q44: 1 A loader selects a token that has not expired, and passes the present time. 2 The token expires. 3 Its value is a hit.
func TestSchedule_Q44_ATimeFromTheClockIsNotCached(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Admin, client.Options{})
	const before, below = "SELECT name FROM author WHERE id = 1 AND '2020-01-01' < $1::timestamptz", "SELECT name FROM author WHERE id = 1 AND 0 < $1::int8"
	for i, c := range []struct {
		statement string
		arg       func(now time.Time) any
	}{
		{before, func(now time.Time) any { return now.UTC() }},
		{before, func(now time.Time) any { return new(now.Add(-time.Hour)) }},
		{before, func(now time.Time) any { return sql.NullTime{Time: now.Truncate(time.Minute), Valid: true} }},
		{before, func(now time.Time) any { return now.In(time.FixedZone("", 7200)).Format(time.RFC3339Nano) }},
		{below, func(now time.Time) any { return now.Unix() }},
		{below, func(now time.Time) any { return now.UnixMilli() }},
	} {
		require.False(t, p.isCached(p.cacheWith(c.statement, func(int) []any { return []any{c.arg(time.Now())} }), 424242, "Ann"))
		p.requireWarning(i+1, "compare it outside the cache")
		inID := p.cacheWith(c.statement, func(id int) []any { return []any{c.arg(time.Unix(int64(id), 0))} })
		require.True(t, p.isCached(inID, int(time.Now().Unix()), "Ann"))
		p.requireWarning(i+1, "argument $1")
	}
	require.NotContains(t, p.log.String(), "424242")

	yesterday := func(int) []any { return []any{time.Now().UTC().Add(-24*time.Hour - 5*time.Nanosecond)} }
	require.False(t, p.isCached(p.cacheWith(before, yesterday), 1, "Ann"), "it has lost its monotonic reading")

	strict := newProgram(t, w, w.Admin, client.Options{Strict: true})
	_, err := strict.cacheWith(before, func(int) []any { return []any{time.Now().UTC()} }).Get(t.Context(), 1)
	require.ErrorIs(t, err, client.ErrStrict)
	for _, clock := range []string{"now()", "CURRENT_DATE", "'today'::date"} {
		_, err = strict.cacheOf("SELECT "+clock).Get(t.Context(), 1)
		require.ErrorContains(t, err, "compare it outside the cache")
	}
}

func TestExplainedTimesAreCached(t *testing.T) {
	w := smallWorld(t)
	w.Exec(`CREATE TABLE visit (id int PRIMARY KEY, at timestamptz, seconds bigint);
		INSERT INTO visit VALUES (1, clock_timestamp(), 0), (2, '2024-05-06 07:08:09.123456+00', 1700000007)`)
	w.Start()
	p := newProgram(t, w, w.Admin, client.Options{Strict: true})
	const before = "SELECT name FROM author WHERE id = 1 AND '2020-01-01' < $1::timestamptz"
	midnight := time.Date(2024, 2, 29, 0, 0, 0, 0, time.FixedZone("Kathmandu", 345*60))
	for _, arg := range []any{midnight, midnight.Add(24*time.Hour - time.Nanosecond), midnight.Format(time.RFC3339)} {
		p.awaitCached(p.cacheWith(before, func(int) []any { return []any{arg} }), 1, "Ann")
	}
	for id, timeOf := range map[int]func(id int64) time.Time{
		1_700_000_007:               func(id int64) time.Time { return time.Unix(id, 0) },
		1_700_000_007_123_456:       time.UnixMicro,
		int(time.Now().Unix() / 60): func(id int64) time.Time { return time.Unix(60*id, 0) },
	} {
		p.awaitCached(p.cacheWith(before, func(id int) []any { return []any{timeOf(int64(id))} }), id, "Ann")
	}
	p.awaitCached(cache.New(p.c, "visit", sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, id int) (string, error) {
		p.loads.Add(1)
		var at time.Time
		if err := q.QueryRowContext(ctx, "SELECT at FROM visit WHERE id = $1", id).Scan(&at); err != nil {
			return "", err
		}
		if _, err := textOf(ctx, q, before, at); err != nil {
			return "", err
		}
		var seconds int64
		if err := q.QueryRowContext(ctx, "SELECT at, seconds FROM visit WHERE id = 2").Scan(&at, &seconds); err != nil {
			return "", err
		}
		for _, arg := range []any{at.Format(time.RFC3339), at.AddDate(0, 0, 30), time.Unix(seconds, 0)} {
			if _, err := textOf(ctx, q, before, arg); err != nil {
				return "", err
			}
		}
		return "Ann", nil
	})), 1, "Ann")
}

func TestSchedule_Q44_AUnixTimeOfSomeTimeAgoIsNotCached(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Admin, client.Options{})
	const below = "SELECT name FROM author WHERE id = 1 AND 0 < $1::int8"
	p.awaitCached(p.cacheWith(below, func(int) []any { return []any{1} }), 1, "Ann")
	for _, ago := range []time.Duration{30 * time.Minute, -2 * time.Hour, 90 * 24 * time.Hour} {
		for _, unix := range []func(time.Time) int64{time.Time.Unix, time.Time.UnixMilli} {
			fromClock := p.cacheWith(below, func(int) []any { return []any{unix(time.Now().Add(-ago))} })
			require.False(t, p.isCached(fromClock, 1, "Ann"), ago)
		}
	}
	account := time.Now().Add(-100*time.Hour - 30*time.Minute).Unix()
	require.True(t, p.isCached(p.cacheWith(below, func(int) []any { return []any{account} }), 1, "Ann"), "a number that is no time")
	endOfDay := p.cacheWith(below, func(id int) []any { return []any{id + 86400} })
	require.True(t, p.isCached(endOfDay, int(time.Now().Add(-47*time.Hour).Unix()), "Ann"), "the id begins the period")
}

func TestSchedule_Q44_AValueOfTodayExpiresBeforeANewDayMayBegin(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Admin, client.Options{Strict: true})
	const after = "SELECT name FROM author WHERE id = 1 AND '2020-01-01' < $1::date"
	today := time.Now().UTC().Truncate(24 * time.Hour)
	lifeOf := func(id int, arg any) time.Duration {
		days := p.cacheWith(after, func(int) []any { return []any{arg} }, cache.TTL(24*time.Hour), cache.MissingTTL(0))
		p.awaitCached(days, id, "Ann")
		found, err := p.c.GetWithLease(t.Context(), days.Key(id), client.LeaseOptions{})
		require.NoError(t, err)
		return found.TTL
	}
	for _, arg := range []any{today, today.Format(time.DateOnly), today.AddDate(0, 0, 1)} {
		require.LessOrEqual(t, lifeOf(1, arg), 15*time.Minute, arg)
	}
	for _, arg := range []any{today.AddDate(0, 0, -3), "2024-03-01"} {
		require.Greater(t, lifeOf(1, arg), 20*time.Hour, arg)
	}
	require.Greater(t, lifeOf(int(today.Unix()/86400), today), 20*time.Hour, "the id is the number of the day")
}

func TestAnIDOfALoaderMayHaveALocalTime(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Admin, client.Options{Strict: true})
	byHour := cache.New(p.c, "hour", sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, hour time.Time) (string, error) {
		return textOf(ctx, q, "SELECT name FROM author WHERE id = 1 AND '2020-01-01' < $1::timestamptz", hour)
	}))
	hour := time.Now().In(time.FixedZone("", 7200)).Truncate(time.Hour)
	for began := time.Now(); p.c.Stats().Hits == 0; {
		_, err := byHour.Get(t.Context(), hour)
		require.NoError(t, err)
		require.Less(t, time.Since(began), time.Minute, "it is never cached")
	}
}
