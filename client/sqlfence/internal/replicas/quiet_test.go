package replicas_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlfence"
)

func TestUnsentLogStrandsNoStandby(t *testing.T) {
	p := startPair(t)
	require.NoError(t, sqlfence.Postgres(p.db, sqlfence.Options{}).Install(t.Context(), "c", 1))
	p.eachDriver(t, func(t *testing.T, s *shop) {
		s.awaitReplica()
		open, err := p.db.BeginTx(t.Context(), nil)
		require.NoError(t, err)
		defer func() { require.NoError(t, open.Rollback()) }()
		onReplica := 0
		until(t, "twenty loads have run on the replica", func() bool {
			_, err = open.Exec("INSERT INTO other VALUES (1)")
			require.NoError(t, err)
			if s.miss() {
				onReplica++
			}
			return onReplica == 20
		})
	})
}

func TestSchedule_A21_ARewriteReachesAStandby(t *testing.T) {
	p := startPair(t)
	run(t, p.replica, "ALTER SYSTEM SET hot_standby_feedback = on", "SELECT pg_reload_conf()")
	p.eachDriver(t, func(t *testing.T, s *shop) {
		const file = "SELECT pg_relation_filenode('stock')::bigint"
		calls, err := s.onStandby(func(context.Context, func(string) error) error {
			run(t, p.db, "ALTER TABLE stock ALTER version TYPE bigint USING version + 0")
			until(t, "the standby has the rewrite", func() bool { return number(t, p.replica, file) == number(t, p.db, file) })
			return nil
		})
		require.NoError(t, err)
		require.GreaterOrEqual(t, calls, int64(2))
	})
}

func TestAdviceOnUnsupportedStatements(t *testing.T) {
	p := startPair(t)
	serializable := open(t, "pgx", p.standby.DSN("postgres")+"&default_transaction_isolation=serializable")
	sqlShop(t, sqlfence.Postgres, p.db, serializable).awaitLog("default_transaction_isolation is serializable")

	run(t, p.db, `CREATE FUNCTION pg_control_system() RETURNS TABLE (system_identifier bigint) LANGUAGE plpgsql
		AS $$BEGIN RAISE feature_not_supported; END$$`)
	until(t, "the standby has the function", func() bool {
		return number(t, p.replica, "SELECT count(*) FROM pg_proc WHERE proname = 'pg_control_system'") == 2
	})
	hosted := open(t, "pgx", p.standby.DSN("postgres")+"&search_path=public,pg_catalog")
	sqlShop(t, sqlfence.Postgres, p.db, hosted).awaitLog("like Amazon Aurora")
}
