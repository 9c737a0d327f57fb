package fencetest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// readOnlyDefaultStopsWrites: before a move to another server, an operator stops all writes. One that commits now would be
// missing there.
func readOnlyDefaultStopsWrites(t *testing.T, s *source) {
	s.installed(t)
	f := s.Open(t, Opening{Conns: 1})
	require.NoError(t, f.Leak(ctx(t), "SET default_transaction_read_only = on"))
	err := f.InTx(ctx(t), intents(t, 3, 10), set(ctx(t), 1))
	require.ErrorContains(t, err, "read-only transaction")
	require.True(t, client.IsRolledBack(err))
	require.Zero(t, s.value(t))
	require.NoError(t, f.Read(ctx(t), nothing))
	require.NoError(t, f.Fence(ctx(t), cluster, 3, 5))

	require.NoError(t, f.Leak(ctx(t), "SET default_transaction_read_only = off"))
	require.NoError(t, f.InTx(ctx(t), intents(t, 3, 10), set(ctx(t), 1)))
}

// writersLeaveAStandby: after a switchover the pool's connection leads to a standby, and a new one to the primary.
func writersLeaveAStandby(t *testing.T, s *source) {
	if s.Replica == nil {
		return // there is no replica
	}
	standby := s.installed(t).Replica(t)
	for _, write := range []func(Fence) error{
		func(f Fence) error { return f.InTx(ctx(t), intents(t, 3, 10), set(ctx(t), 1)) },
		func(f Fence) error { return f.Fence(ctx(t), cluster, 3, 5) },
	} {
		proxy, err := database.NewProxy(standby)
		require.NoError(t, err)
		t.Cleanup(proxy.Close)
		f := s.Open(t, Opening{Addr: proxy.Addr(), Conns: 1})
		require.NoError(t, f.Leak(ctx(t), read))
		proxy.Redirect(s.Addr)
		require.ErrorIs(t, write(f), sqlfence.ErrReplica)
		require.NoError(t, write(f))
	}
}

// schedule_U3: another foreign server may have committed before this one rejects its COMMIT.
func schedule_U3_ForeignServerRejectsCommit(t *testing.T, s *source) {
	s.installed(t)
	s.exec(t, "CREATE EXTENSION postgres_fdw",
		`DO $$ BEGIN EXECUTE format('CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host %L, port %L, dbname %L)',
			host(inet_server_addr()), inet_server_port(), current_database()); END $$`,
		"CREATE USER MAPPING FOR CURRENT_USER SERVER far",
		"CREATE FOREIGN TABLE far_things (n integer) SERVER far OPTIONS (table_name 'things')",
		"CREATE FUNCTION conflict() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE serialization_failure; END $$",
		"CREATE CONSTRAINT TRIGGER conflict AFTER UPDATE ON things INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION conflict()")
	err := s.InTx(ctx(t), intents(t, 3, 10), func(tx Tx) error { return tx.Exec(ctx(t), "UPDATE far_things SET n = 1") })
	require.ErrorContains(t, err, "serialization_failure")
	require.False(t, client.IsRolledBack(err), "%v", err)
}
