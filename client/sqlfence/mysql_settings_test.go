package sqlfence

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSchedule_H10k_ServersWithSeveralPrimaries: the server's variables show whether other servers accept writes.
func TestSchedule_H10k_ServersWithSeveralPrimaries(t *testing.T) {
	for _, set := range []mySettings{
		{},
		{"wsrep_on": "OFF", "wsrep_provider": "none"},
		{"wsrep_on": "ON", "wsrep_provider": "none"},
		{"group_replication_group_name": "", "group_replication_single_primary_mode": "OFF"},
		{"group_replication_group_name": "g", "group_replication_single_primary_mode": "ON"},
		{"tidb_enable_noop_functions": "OFF", "tidb_enable_shared_lock_promotion": "ON"},
	} {
		require.NoError(t, set.refusal(), set)
	}
	for _, set := range []mySettings{
		{"tidb_enable_noop_functions": "ON"},
		{"tidb_enable_noop_functions": "OFF", "tidb_enable_shared_lock_promotion": "OFF"},
		{"wsrep_on": "ON", "wsrep_provider": "/usr/lib/galera/libgalera_smm.so"},
		{"group_replication_group_name": "g", "group_replication_single_primary_mode": "OFF"},
	} {
		require.Error(t, set.refusal(), set)
	}
}

func TestSchedule_H10g_BinaryLogMustBeOnDisk(t *testing.T) {
	for _, set := range []mySettings{
		{"innodb_flush_log_at_trx_commit": "1", "log_bin": "OFF", "sync_binlog": "0"},
		{"innodb_flush_log_at_trx_commit": "1", "log_bin": "ON", "sync_binlog": "1"},
	} {
		require.True(t, set.commitIsDurable(), set)
	}
	for _, set := range []mySettings{
		{"innodb_flush_log_at_trx_commit": "1", "log_bin": "ON", "sync_binlog": "0"},
		{"innodb_flush_log_at_trx_commit": "1", "log_bin": "ON", "sync_binlog": "100"},
		{"innodb_flush_log_at_trx_commit": "2", "log_bin": "ON", "sync_binlog": "1"},
		{"innodb_flush_log_at_trx_commit": "0", "log_bin": "OFF"},
	} {
		require.False(t, set.commitIsDurable(), set)
	}
}
