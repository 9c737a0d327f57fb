package pgxprivate

import (
	"database/sql"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

// captureLog returns what the default logger gets during a test, including mismatches of earlier tests.
func captureLog(t *testing.T) *strings.Builder {
	var log strings.Builder
	previous := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	t.Cleanup(func() { slog.SetDefault(previous) })
	reported.Clear()
	return &log
}

func TestTheFieldsOfAConnectionMatch(t *testing.T) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		t.SkipNow()
	}
	log := captureLog(t)
	db, err := sql.Open("pgx", dsn)
	require.NoError(t, err)
	defer db.Close()
	conn, err := db.Conn(t.Context())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.Raw(func(raw any) error {
		v, native := reflect.ValueOf(raw).Elem(), raw.(*stdlib.Conn).Conn()
		require.False(t, HasResetHook(v))
		require.False(t, HasPingHook(v))
		require.NotZero(t, Identity(v))
		require.Equal(t, "cache statement", QueryMode(v))
		require.Equal(t, pgx.QueryExecModeExec, ExecMode(v))

		_, err := native.Prepare(t.Context(), "one", "SELECT 1")
		require.Equal(t, "SELECT 1", PreparedText(native, "one"))
		require.Equal(t, "two", PreparedText(native, "two"))
		return err
	}))
	require.Empty(t, log.String())
}

func TestTheOtherFieldsMatch(t *testing.T) {
	log := captureLog(t)
	var batch pgx.Batch
	beginsTx, commitQuery, ok := BatchTx(&batch)
	require.Equal(t, []any{false, "", true}, []any{beginsTx, commitQuery, ok})
	batch.BeginTx(pgx.TxOptions{CommitQuery: "END"})
	beginsTx, commitQuery, ok = BatchTx(&batch)
	require.Equal(t, []any{true, "END", true}, []any{beginsTx, commitQuery, ok})

	m := pgtype.NewMap()
	m.RegisterType(&pgtype.Type{Name: "mood", OID: 20000, Codec: new(pgtype.EnumCodec)})
	m.RegisterDefaultPgType(uint8(0), "text")
	oids, names, ok := Registrations(m)
	require.Equal(t, []any{[]uint32{20000}, map[reflect.Type]string{reflect.TypeFor[uint8](): "text"}, true}, []any{oids, names, ok})

	destination := new([]int)
	typeMap, into, ok := UnwrapScanner(m.SQLScanner(destination))
	require.True(t, ok && typeMap == m && into == destination)

	require.True(t, HoldsPool(reflect.ValueOf(stdlib.GetPoolConnector(new(pgxpool.Pool)))))
	require.False(t, HoldsPool(reflect.ValueOf(stdlib.GetConnector(pgx.ConnConfig{}))))
	require.Empty(t, log.String())
}

func TestAMismatchGivesTheSafeAnswerAndOneWarning(t *testing.T) {
	log := captureLog(t)
	changed := &struct{ renamed func() }{}
	v := reflect.ValueOf(changed).Elem()
	for range 2 {
		require.True(t, HasResetHook(v))
		require.False(t, HasPingHook(v))
		require.Zero(t, Identity(v))
		require.Empty(t, QueryMode(v))
		require.Nil(t, ExecMode(v))
		require.Equal(t, "name", PreparedText(changed, "name"))
		_, _, ok := BatchTx(changed)
		require.False(t, ok)
		_, _, ok = Registrations(changed)
		require.False(t, ok)
	}
	require.Equal(t, 8, strings.Count(log.String(), "this version of pgx differs"))
}

// hookedConn is a stdlib.Conn of a future pgx, with a further hook.
type hookedConn struct{ resetSessionFunc, another func() }

func (*hookedConn) ResetSession() {}

func TestAnUnknownHookCounts(t *testing.T) {
	require.False(t, HasResetHook(reflect.ValueOf(hookedConn{resetSessionFunc: func() {}})))
	require.True(t, HasResetHook(reflect.ValueOf(hookedConn{another: os.Clearenv})))
}
