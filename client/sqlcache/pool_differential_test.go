package sqlcache_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// dbtx is what sqlc's code needs, and what pools, connections and transactions have in common.
type dbtx interface {
	pgxcache.Conn
	Begin(context.Context) (pgx.Tx, error)
}

// scanTargets are tried on each column. Most of them fail for most types.
var scanTargets = []reflect.Type{
	reflect.TypeFor[any](), reflect.TypeFor[string](), reflect.TypeFor[*string](), reflect.TypeFor[[]byte](), reflect.TypeFor[int64](),
	reflect.TypeFor[float64](), reflect.TypeFor[time.Time](), reflect.TypeFor[time.Duration](), reflect.TypeFor[[16]byte](),
	reflect.TypeFor[[]*int](), reflect.TypeFor[[]string](), reflect.TypeFor[map[string]any](), reflect.TypeFor[netip.Addr](),
	reflect.TypeFor[pgtype.Numeric](), reflect.TypeFor[pgtype.Text](), reflect.TypeFor[pgtype.Range[pgtype.Int4]](),
}

// The ways in which a program runs a statement and reads its result.
const (
	byValues = iota
	byScan
	byFirstRow
	byEarlyClose
	byNames
	byRewriter
	byOtherMode
	byBatch
	byExec
	poolWays
)

// commenter is a pgx.QueryRewriter of a program. It counts its calls.
type commenter struct{ calls *int }

func (c commenter) RewriteQuery(_ context.Context, conn *pgx.Conn, sql string, args []any) (string, []any, error) {
	if *c.calls++; conn == nil || len(args) > 0 && args[0] == 3 {
		return "", nil, errors.New("the rewriter has failed")
	}
	return "/* rewritten */ " + sql, args, nil
}

func describeError(err error) string { return fmt.Sprintf("%T %[1]v", unprepared(err)) }

// poolOutcome returns all that a program can see of a statement. seed chooses the types into which it scans.
func poolOutcome(ctx context.Context, on dbtx, way int, seed uint64, statement string, args []any) (out string) {
	switch way {
	case byNames:
		if statement = strings.ReplaceAll(statement, "$1", "@id"); args != nil {
			args = []any{pgx.StrictNamedArgs{"id": args[0]}}
		}
	case byRewriter:
		calls := 0
		defer func() { out += fmt.Sprint(calls, " calls") }()
		args = append([]any{commenter{&calls}}, args...)
	case byOtherMode:
		args = append([]any{pgx.QueryExecModeExec}, args...)
	case byExec:
		tag, err := on.Exec(ctx, statement, args...)
		return fmt.Sprint(tag, describeError(err))
	case byFirstRow:
		var row wholeRow
		err := on.QueryRow(ctx, statement, args...).Scan(&row)
		return fmt.Sprint(row, describeError(err))
	case byBatch:
		var batch pgx.Batch
		batch.Queue(statement, args...).Query(func(rows pgx.Rows) error {
			out = describeRows(rows, byValues, seed)
			return nil
		})
		err := on.SendBatch(ctx, &batch).Close()
		if err != nil { // whether pgx fails before the callback depends on what it has prepared
			return describeError(serverError(err))
		}
		return out
	}
	rows, _ := on.Query(ctx, statement, args...) // that too decides whether Query or the rows have an error
	return describeRows(rows, way, seed)
}

// serverError returns the server's error within an error, if there is one.
func serverError(err error) error {
	if fromServer, ok := errors.AsType[*pgconn.PgError](err); ok {
		return fromServer
	}
	return err
}

// fieldsOf leaves out the oids of the tables, because pgx keeps those of a prepared statement when the search path changes.
func fieldsOf(rows pgx.Rows) []pgconn.FieldDescription {
	fields := slices.Clone(rows.FieldDescriptions())
	for i := range fields {
		fields[i].TableOID = min(fields[i].TableOID, 1)
	}
	return fields
}

// wholeRow is a pgx.RowScanner.
type wholeRow string

func (r *wholeRow) ScanRow(rows pgx.Rows) error {
	values, err := rows.Values()
	*r = wholeRow(fmt.Sprint(fieldsOf(rows), values))
	return err
}

func describeRows(rows pgx.Rows, way int, seed uint64) string {
	var out strings.Builder
	rng := rand.New(rand.NewPCG(seed, 0))
	for rows.Next() {
		fmt.Fprintf(&out, "%v %#v %v\n", fieldsOf(rows), slices.Concat(rows.RawValues()), rows.CommandTag())
		if way == byScan {
			into, column := make([]any, len(rows.RawValues())), rng.IntN(max(1, len(rows.RawValues())))
			target := reflect.New(scanTargets[rng.IntN(len(scanTargets))])
			if len(into) > 0 && rows.RawValues()[column] == nil { // for NULL and a wrong type, pgx tries the other types in a random order
				target = reflect.ValueOf(new(new("not NULL")))
			}
			if len(into) > 0 {
				into[column] = target.Interface()
			}
			err := rows.Scan(into...)
			fmt.Fprintln(&out, describeError(err), dereferenced(target))
			continue
		}
		values, err := rows.Values()
		fmt.Fprintf(&out, "%v %v\n", describeError(err), values)
		for _, raw := range rows.RawValues() {
			clear(raw) // no other caller may see that
		}
		if way == byEarlyClose {
			break
		}
	}
	rows.Close()
	_, closedErr := rows.Values()
	if rows.Err() != nil {
		return out.String() + describeError(rows.Err())
	}
	return out.String() + fmt.Sprint(rows.CommandTag(), rows.Next(), closedErr)
}

// dereferenced returns a value without addresses.
func dereferenced(v reflect.Value) any {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return dereferenced(v.Elem())
	case v.Type() == reflect.TypeFor[[]*int]() && !v.IsNil():
		all := make([]any, v.Len())
		for i := range all {
			all[i] = dereferenced(v.Index(i))
		}
		return all
	}
	return fmt.Sprintf("%T %[1]v", v.Interface())
}

// poolTwins run one random program on a wrapped pool, and on a bare pool with a copy of the database.
type poolTwins struct {
	*poolInstance
	twin *pgxpool.Pool
	rng  *rand.Rand
}

func (p poolTwins) pools() [2]dbtx { return [2]dbtx{p.Pool, p.twin} }

func (p poolTwins) run(on [2]dbtx, ways int, statements ...string) {
	p.t.Helper()
	statement := strings.ReplaceAll(statements[p.rng.IntN(len(statements))], "#", fmt.Sprint(p.rng.IntN(100)))
	way, seed, args := p.rng.IntN(ways), p.rng.Uint64(), argumentsOf(statement, p.rng.IntN(4))
	if args != nil && on == p.pools() && way != byBatch && p.rng.IntN(10) == 0 {
		args[0] = []any{nil, "1", "x", pgtype.Int8{Int64: 2, Valid: true}, int64(1) << 40}[p.rng.IntN(5)]
	}
	want := poolOutcome(p.t.Context(), on[1], way, seed, statement, args) // first, as in twins.run
	require.Equal(p.t, want, poolOutcome(p.t.Context(), on[0], way, seed, statement, args), "%s with %v, in the way %d", statement, args, way)
}

func (p poolTwins) read(on [2]dbtx) {
	p.t.Helper()
	for i := range 8 {
		p.run(on, []int{byRewriter, byExec}[i/7], programReads...)
	}
}

func (p poolTwins) work(on [2]dbtx, other poolTwins) {
	for range 2 {
		p.run(on, poolWays, slices.Concat(programWrites, programSettings)...)
		p.read(on)
	}
	if other.Pool != p.Pool {
		other.read(other.pools())
	}
}

// transact works in a transaction, or in a savepoint if on is one.
func (p poolTwins) transact(on [2]dbtx, other poolTwins) {
	ctx := p.t.Context()
	cached, err := on[0].Begin(ctx)
	bare, bareErr := on[1].Begin(ctx)
	require.Equal(p.t, describeError(bareErr), describeError(err))
	if err != nil {
		return
	}
	within := [2]dbtx{cached, bare}
	p.work(within, other)
	if p.rng.IntN(3) == 0 {
		p.transact(within, other)
	}
	for range 2 { // the second one fails
		end := []func(pgx.Tx, context.Context) error{pgx.Tx.Commit, pgx.Tx.Rollback}[p.rng.IntN(2)]
		require.Equal(p.t, describeError(end(bare, ctx)), describeError(end(cached, ctx)))
	}
	p.run(within, poolWays, programReads...)
}

// step lets other read meanwhile, unless it is the same instance.
func (p poolTwins) step(other poolTwins) {
	on := p.pools()
	if p.rng.IntN(3) == 0 {
		cached, err := p.Acquire(p.t.Context())
		bare, bareErr := p.twin.Acquire(p.t.Context())
		require.NoError(p.t, errors.Join(err, bareErr))
		defer cached.Release()
		defer bare.Release()
		on = [2]dbtx{cached, bare}
	}
	switch kind := p.rng.IntN(12); {
	case kind < 2 && on != p.pools():
		p.run(on, poolWays, "BEGIN", "START TRANSACTION ISOLATION LEVEL REPEATABLE READ")
		p.work(on, other)
		p.run(on, poolWays, "COMMIT", "ROLLBACK")
	case kind < 4:
		p.transact(on, other)
	case kind < 6:
		p.work(on, other)
	default:
		p.run(on, poolWays, programWrites...)
	}
	p.read(on)
	p.run(on, poolWays, "RESET ALL")
}

func registerMood(ctx context.Context, conn *pgx.Conn) error {
	mood, err := conn.LoadType(ctx, "mood")
	if err == nil {
		conn.TypeMap().RegisterType(mood)
		inTokyo := &pgtype.TimestampCodec{ScanLocation: time.FixedZone("JST", 9*60*60)}
		conn.TypeMap().RegisterType(&pgtype.Type{Name: "timestamp", OID: pgtype.TimestampOID, Codec: inTokyo})
	}
	return err
}

// The pools of each round share the cache with those of the earlier rounds, which must not give them values of other formats.
func TestPoolBesideTheBarePool(t *testing.T) {
	t.Parallel()
	w, rng := followed.New(t, database.Postgres, typedSchema, "TimeZone=Europe/Berlin"), rand.New(rand.NewPCG(*seed, 3))
	w.Exec("CREATE DATABASE twin TEMPLATE postgres") // with the same oids, which the descriptions of fields have
	w.Start("--bound=1m")
	start := func(writeWait time.Duration, configure func(*pgxpool.Config)) poolTwins {
		cached := wrapPool(t, w, openPool(t, w.Server.DSN("postgres"), configure), writeWait)
		p := poolTwins{cached, openPool(t, w.Server.DSN("twin"), configure), rng}
		for began := time.Now(); p.c.Stats().Hits < 50; p.read(p.pools()) {
			require.Less(t, time.Since(began), 2*time.Minute, "too few hits")
		}
		return p
	}
	inMode := func(mode pgx.QueryExecMode) func(*pgxpool.Config) {
		return func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = mode }
	}
	usual := start(time.Minute, nil)
	for _, configure := range []func(*pgxpool.Config){
		inMode(pgx.QueryExecModeCacheDescribe), inMode(pgx.QueryExecModeDescribeExec), inMode(pgx.QueryExecModeExec),
		inMode(pgx.QueryExecModeSimpleProtocol),
		func(c *pgxpool.Config) { c.AfterConnect = registerMood },
		func(c *pgxpool.Config) {
			c.PrepareConn = func(context.Context, *pgx.Conn) (bool, error) { return true, nil }
			c.ConnConfig.Tracer = tracer{}
		},
	} {
		a, b := usual, start(time.Minute, configure)
		for range *steps / 4 {
			a.step(b)
			b.read(b.pools())
			a, b = b, a
		}
	}
	usual.run(usual.pools(), poolWays, "CREATE OR REPLACE VIEW total AS SELECT sum(n + #) FROM thing")
	for _, fault := range []func() func(){w.PauseFollower, func() func() { require.NoError(t, w.Node.Kill()); return func() {} }} {
		alone := start(50*time.Millisecond, nil)
		end := fault()
		for range *steps / 8 {
			alone.step(alone)
		}
		end()
	}
}
