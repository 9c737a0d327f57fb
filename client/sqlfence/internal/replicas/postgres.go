package replicas

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Postgres is the Dialect for physical standbys of PostgreSQL.
type Postgres struct{ Schema pgsql.Schema }

const (
	pgDatabase = `'system ' || system_identifier || ', database ' || (SELECT oid FROM pg_database WHERE datname = current_database())`

	// pgPrimary has the position of the next record. The flushed position would lack asynchronous commits.
	pgPrimary = `SELECT ` + pgDatabase + `, pg_walfile_name(lsn), (lsn - '0/0')::text, current_setting('wal_block_size'),
		(pg_current_wal_flush_lsn() - '0/0')::text FROM pg_control_system(), pg_current_wal_insert_lsn() AS lsn`

	// pgServer also changes when the standby connects anew, perhaps to another primary, or when a pooler leads to another database.
	pgServer   = `concat_ws('/', extract(epoch FROM pg_postmaster_start_time()), pid, received_tli, hashtext(current_database()))`
	pgReplayed = `coalesce(pg_last_wal_replay_lsn() - '0/0', 0)`

	// pgReplica takes the timeline from the receiver. The control file keeps the old one for a long time.
	pgReplica = `SELECT ` + pgDatabase + `, coalesce(received_tli, 0)::text, ` + pgServer + `, ` + pgReplayed + `::text,
		CASE WHEN NOT pg_is_in_recovery() THEN 'primary' WHEN pid IS NULL THEN 'stopped' ELSE coalesce(status, 'hidden') END,
		quote_ident(current_user), current_setting('wal_block_size') FROM pg_control_system() LEFT JOIN pg_stat_wal_receiver ON true`

	// pgGuard has a row on the server $1, if that has replayed the position $2.
	pgGuard = `SELECT 1 FROM pg_stat_wal_receiver WHERE status = 'streaming' AND ` + pgServer + ` = $1 AND ` + pgReplayed + ` >= $2::text::numeric`
)

// These change their level for the reason that pgsql.BeginRead gives.
var (
	pgBeginRead  = []string{"BEGIN ISOLATION LEVEL READ COMMITTED, READ ONLY", "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"}
	pgBeginQuery = []string{"BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"}
)

// Unprepared returns the statements of Conn.Guard with their arguments in the text. The arguments have no quotes.
func Unprepared(begin []string, guard string, args []string) []string {
	for i, arg := range args {
		guard = strings.Replace(guard, "$"+strconv.Itoa(i+1), "'"+arg+"'", 1)
	}
	return append(slices.Clip(begin), guard)
}

func (Postgres) state(err error) string { return pgsql.State(err) }

func (Postgres) primary(ctx context.Context, c Conn) (position, error) {
	var database, file, next, page, flushed string
	if err := c.Row(ctx, pgPrimary, &database, &file, &next, &page, &flushed); err != nil {
		return position{}, pgExplain(err)
	}
	var timeline, lsn, sent, pageSize uint64
	if _, err := fmt.Sscanf(next+" "+flushed+" "+page+" "+file, "%d %d %d %8x", &lsn, &sent, &pageSize, &timeline); err != nil {
		return position{}, fmt.Errorf("unexpected position %q in %q: %w", next, file, err)
	}
	lsn = withoutPageHeader(lsn, pageSize)
	p := pgPosition(database, strconv.FormatUint(timeline, 10), "", lsn)
	if sent < lsn {
		// The primary also flushes whole pages, and a standby cannot replay the record that crosses the end of the last one.
		p.sent = commits{"": {{0, sent - min(sent, 2*pageSize)}}}
	}
	return p, nil
}

// flush commits a transaction. PostgreSQL sends only flushed records, and flushes none for a transaction that is open, or
// that has pruned a page and rolled back. A commit waits for the disk only if it has logged something, such as the lock of
// a row.
func (p Postgres) flush(ctx context.Context, c Conn) error {
	const commit = `SELECT txid_current()`
	lock := `SELECT FROM ` + p.Schema.Table() + ` WHERE cluster = '` + rules.Database + `' FOR KEY SHARE SKIP LOCKED`
	_, err := c.Exec(ctx, `SELECT set_config('synchronous_commit', 'local', true)`, lock, commit)
	if pgsql.State(err) != "" { // without the fence's table, the flush follows within wal_writer_delay
		_, err = c.Exec(ctx, commit)
	}
	return err
}

// withoutPageHeader moves a position in the header of a page to its start. The next record begins after the header, but a
// standby reports the end of the last one. No whole record fits before that offset.
func withoutPageHeader(lsn, pageSize uint64) uint64 {
	const longestHeader = 40
	if pageSize > 0 && lsn%pageSize <= longestHeader {
		return lsn - lsn%pageSize
	}
	return lsn
}

func (Postgres) replica(ctx context.Context, c Conn) (position, error) {
	var database, timeline, server, replayed, status, role, page string
	if err := c.Row(ctx, pgReplica, &database, &timeline, &server, &replayed, &status, &role, &page); err != nil {
		return position{}, pgExplain(err)
	}
	switch status {
	case "streaming":
	case "primary":
		return position{}, unproven("it is no standby", correctAddress)
	case "hidden":
		return position{}, unproven("the role cannot see which timeline it follows", "on the primary, run GRANT pg_read_all_stats TO "+role)
	default:
		return position{}, unproven("it does not stream from a primary", "see the replica's log, unless it has just started")
	}
	var lsn, pageSize uint64
	_, err := fmt.Sscan(replayed+" "+page, &lsn, &pageSize)
	if err != nil || strings.Trim(server, "0123456789./-") != "" {
		return position{}, fmt.Errorf("unexpected position %q of server %q", replayed, server)
	}
	return pgPosition(database, timeline, server, withoutPageHeader(lsn, pageSize)), nil
}

func pgPosition(database, timeline, server string, lsn uint64) position {
	return position{history: database + ", timeline " + timeline, server: server, applied: commits{"": {{0, lsn}}}, unmistakable: true}
}

func (Postgres) begin(ctx context.Context, c Conn, checked position, oneStatement, chain bool) (position, error) {
	start := pgBeginRead
	switch {
	case chain:
		start = []string{"ROLLBACK AND CHAIN"}
	case oneStatement:
		start = pgBeginQuery
	}
	replayed := strconv.FormatUint(checked.applied[""][0].last, 10)
	rows, err := c.Guard(ctx, start, pgGuard, checked.server, replayed)
	if err != nil || rows != 1 {
		return position{}, err
	}
	return checked, nil
}

func pgExplain(err error) error {
	const noRight, notSupported = "42501", "0A000"
	switch pgsql.State(err) {
	case noRight:
		return &warning.Cured{Err: err, Cure: "on the primary, grant the role the right that the error names"}
	case notSupported:
		if pgsql.SerializableOnStandby(err) {
			return &warning.Cured{Err: err, Cure: "default_transaction_isolation is serializable; lower it in the replica's DSN"}
		}
		return &warning.Cured{
			Err:  err,
			Cure: "this service, like Amazon Aurora, does not show how its readers follow the log; remove UseReplicas",
		}
	}
	return pgsql.ExplainPool(err)
}
