package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// mySettings are the server variables that decide whether row locks are a fence, and whether a commit is on
// disk. Variables that the server does not have are missing.
type mySettings map[string]string

const mySettingsQuery = `SHOW GLOBAL VARIABLES WHERE variable_name IN ('innodb_flush_log_at_trx_commit', 'log_bin', 'sync_binlog',
	'wsrep_on', 'wsrep_provider', 'group_replication_group_name', 'group_replication_single_primary_mode',
	'tidb_enable_noop_functions', 'tidb_enable_shared_lock_promotion')`

func settings(ctx context.Context, conn *sql.Conn) (mySettings, error) {
	return pairs(conn.QueryContext(ctx, mySettingsQuery))
}

func isOff(value string) bool { return value == "" || value == "0" || strings.EqualFold(value, "OFF") }

// pairs reads rows of names and values.
func pairs(rows *sql.Rows, err error) (map[string]string, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	list := map[string]string{}
	for rows.Next() {
		var name, value string
		if err := rows.Scan(&name, &value); err != nil {
			return nil, err
		}
		list[strings.ToLower(name)] = value
	}
	return list, rows.Err()
}

// refusal returns an error if a writer's row lock would not hold back a fence.
func (s mySettings) refusal() error {
	switch {
	case s["wsrep_on"] == "ON" && s["wsrep_provider"] != "" && s["wsrep_provider"] != "none":
		return errors.New("the server is a node of a Galera cluster, where a writer at another node ignores its locks and is not fenced. Use bounded intents, or one primary with replicas")
	case s["group_replication_group_name"] != "" && s["group_replication_single_primary_mode"] == "OFF":
		return errors.New("the server is one of several primaries of a replication group, where a writer at another primary ignores its locks and is not fenced. Run SELECT group_replication_switch_to_single_primary_mode()")
	case s["tidb_enable_noop_functions"] != "" && isOff(s["tidb_enable_shared_lock_promotion"]):
		return errors.New("the server is TiDB, where a writer's shared lock does nothing, so it could commit after its fence. " +
			"Run SET GLOBAL tidb_enable_shared_lock_promotion = ON, or use bounded intents")
	}
	return nil
}

// commitIsDurable reports whether COMMIT returns only when the transaction is on disk; a single transaction cannot
// request that. With a binary log, the server writes its redo log to the disk before the transaction is in the
// binary log, and not after it. After a power failure it then rolls back what is not in the binary log. So that must
// be on disk, too.
func (s mySettings) commitIsDurable() bool {
	return s["innodb_flush_log_at_trx_commit"] == "1" && (isOff(s["log_bin"]) || s["sync_binlog"] == "1")
}

// durable waits until all commits so far are in the redo log on disk. Then the binary log no longer decides about
// them. 1: a fence is acknowledged, and a reader fills the value that it found. 2: the power fails, and the fence is
// lost. 3: the fenced writer begins, finds the old row and commits.
func (t *connTx) durable(ctx context.Context) error {
	log, err := t.logState(ctx)
	if err != nil {
		return err
	}
	target := log.written
	if log.mayBeOld {
		// The next position that differs is newer than the commit. On an idle server there would be none.
		if err := t.growLog(ctx); err != nil {
			return err
		}
		target = 0
	}
	// This needs the right RELOAD. Without it, the server writes its log to the disk within a second.
	_, _ = t.conn.ExecContext(ctx, "FLUSH LOCAL ENGINE LOGS")
	for {
		now, err := t.logState(ctx)
		if err != nil {
			return err
		}
		if target == 0 && now.written > log.written {
			target = now.written
		}
		if target > 0 && now.onDisk >= target {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("the fence is committed but not yet on disk; %s: %w", myDurable, ctx.Err())
		}
	}
}

const myDurable = "set innodb_flush_log_at_trx_commit and sync_binlog to 1"

// logState has two positions in the redo log: how far it was written, and how far it is on disk.
type logState struct {
	written, onDisk uint64
	mayBeOld        bool // they may be older than the question
}

// logState asks the primary. The first names are those of MariaDB. MySQL has the others since 8.0.30, and updates them
// in the background, about every 10 ms.
func (t *connTx) logState(ctx context.Context) (log logState, err error) {
	if err := t.startOnPrimary(ctx, myStart); err != nil {
		return log, err
	}
	list, err := pairs(t.conn.QueryContext(ctx, `SHOW GLOBAL STATUS WHERE variable_name IN
		('Innodb_lsn_current', 'Innodb_lsn_flushed', 'Innodb_redo_log_current_lsn', 'Innodb_redo_log_flushed_to_disk_lsn')`))
	if err := errors.Join(err, t.rollback()); err != nil {
		return log, err
	}
	for i, names := range [][2]string{{"innodb_lsn_current", "innodb_lsn_flushed"}, {"innodb_redo_log_current_lsn", "innodb_redo_log_flushed_to_disk_lsn"}} {
		written, err1 := strconv.ParseUint(list[names[0]], 10, 64)
		onDisk, err2 := strconv.ParseUint(list[names[1]], 10, 64)
		if err1 == nil && err2 == nil {
			return logState{written, onDisk, i > 0}, nil
		}
	}
	return log, errors.New("the server does not report whether the fence is on disk: " + myDurable + ", or use MySQL 8.0.30 or newer")
}

// growLog changes a row that no transaction has locked, and rolls that back. If all are locked, their writers write.
func (t *connTx) growLog(ctx context.Context) error {
	if err := t.startOnPrimary(ctx, myStart); err != nil {
		return err
	}
	var cluster string
	var shard uint32
	err := t.conn.QueryRowContext(ctx, "SELECT cluster, shard FROM leasecache_fence LIMIT 1 FOR UPDATE SKIP LOCKED").Scan(&cluster, &shard)
	if err == nil {
		_, err = t.conn.ExecContext(ctx, fmt.Sprintf("UPDATE leasecache_fence SET token = token - 1 WHERE cluster = %s AND shard = %d", myText(cluster), shard))
	} else if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	return errors.Join(err, t.rollback())
}
