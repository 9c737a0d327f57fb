package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/internal/bytesize"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Examine returns the harm that the publications and slots of all followers do to a database. It needs no rights, and
// also works through a pooler.
func Examine(ctx context.Context, config *pgx.ConnConfig) (harms []api.Harm, err error) {
	config = config.Copy()
	config.DefaultQueryExecMode, config.RuntimeParams["client_encoding"] = pgx.QueryExecModeSimpleProtocol, "UTF8"
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	defer hangUp(conn.PgConn())
	if majorVersion(conn) < leastVersion {
		return nil, nil
	}
	if _, err := conn.Exec(ctx, "BEGIN READ ONLY; "+sqldeps.NoJIT); err != nil { // a pooler would pass a plain SET on to other programs
		return nil, err
	}
	defer func() { _, _ = conn.Exec(ctx, "COMMIT") }() // it has only read
	var level string
	var names []string
	const publications = `SELECT current_setting('wal_level'),
		ARRAY(SELECT pubname::text FROM pg_publication WHERE pubname ~ '^leasecache(_[a-z0-9]*_[0-9a-f]{8})?$' ORDER BY 1)`
	if err := conn.QueryRow(ctx, publications).Scan(&level, &names); err != nil {
		return nil, err
	}
	if level != "logical" && len(names) > 0 {
		harms = append(harms, api.Harm{Problem: "No follower can run on this server", Detail: "Its wal_level is " + level + ".",
			Cure: "Change the setting, and restart PostgreSQL.", SQL: "ALTER SYSTEM SET wal_level = logical"})
	}
	if len(names) > 0 {
		untested, err := untestedVersion(ctx, conn)
		if err != nil {
			return harms, err
		}
		harms = append(harms, untested...)
	}
	for _, name := range names {
		more, err := rejectingTables(ctx, conn, name)
		harms = append(harms, more...)
		if err != nil {
			return harms, err
		}
	}
	log, err := readKeptLog(ctx, conn, slotPrefix, 0)
	if err != nil || !log.large() {
		return harms, err
	}
	tx, err := oldestTransaction(ctx, conn)
	if tx != nil {
		harms = append(harms, tx.harm(log.String()))
	}
	return harms, err
}

// untestedVersion returns one harm if the server is newer than the tested ones.
func untestedVersion(ctx context.Context, conn *pgx.Conn) ([]api.Harm, error) {
	var major int
	err := conn.QueryRow(ctx, "SELECT current_setting('server_version_num')::int / 10000").Scan(&major)
	if err != nil || major <= sqldeps.NewestTested {
		return nil, err
	}
	return []api.Harm{{
		Problem: fmt.Sprintf("PostgreSQL %d is newer than the versions that Leasecache was tested with", major),
		Detail: fmt.Sprintf("The newest tested version is %d. Cached queries depend on whole tables, so each write ends all results of its table.",
			sqldeps.NewestTested),
		Cure: "Upgrade the followers, and the client in your programs.",
		SQL:  "SELECT version()",
	}}, nil
}

// rejectingTables returns the first tables of a publication that reject UPDATE and DELETE.
func rejectingTables(ctx context.Context, conn *pgx.Conn, name string) (harms []api.Harm, err error) {
	const query = `WITH RECURSIVE own AS (SELECT oid FROM pg_publication WHERE pubname = $1), tree AS (
			SELECT prrelid AS oid FROM pg_publication_rel WHERE prpubid = (TABLE own)
			UNION SELECT inhrelid FROM tree, LATERAL (SELECT * FROM pg_inherits WHERE inhparent = tree.oid OFFSET 0) i)
		SELECT ARRAY(SELECT oid FROM tree WHERE (SELECT relkind FROM pg_class WHERE oid = tree.oid) = 'r' ORDER BY 1),
			coalesce(obj_description((TABLE own), 'pg_publication'), '')`
	var oids []uint32
	var p publication
	if err := conn.QueryRow(ctx, query, name).Scan(&oids, &p.comment); err != nil {
		return nil, err
	}
	layouts, err := readLayouts(ctx, conn, oids)
	for _, t := range layouts {
		if why := t.rejection(t.current()); why != "" && t.publisher(name) != nil && len(harms) < api.MaxHarms-2 { // the version and the log need room
			harms = append(harms, api.Harm{
				Critical: true,
				Problem:  "The followed table " + t.String() + " rejects UPDATE and DELETE",
				Detail:   "It is published, and " + why + ".",
				Cure:     "Run this SQL as its owner, or repeat the installation of the mapping.",
				SQL:      t.cure(p.formerIdentities()),
			})
		}
	}
	return harms, err
}

// cure returns the least SQL that makes a table accept writes again. It changes the layout.
func (t *layout) cure(former formerIdentities) string {
	var statements []string
	for i := range t.Publishers {
		if p := &t.Publishers[i]; !p.Generated && len(t.Stored) > 0 && strings.HasPrefix(p.Name, publicationPrefix) {
			p.Generated, statements = true, append(statements, fmt.Sprintf("ALTER PUBLICATION %s SET (%s)", pgx.Identifier{p.Name}.Sanitize(), sendGenerated))
		}
	}
	own, _ := former.of(t)
	switch id, ok := t.writable(t.choices(t.current(), own)); {
	case !ok:
		statements = append(statements, t.unpublish()...)
	case id != t.current():
		statements = append(statements, t.alter(id))
	}
	return strings.Join(statements, "; ")
}

// unpublish returns the statements that take a table out of each publication in which it rejects writes.
func (t *layout) unpublish() (statements []string) {
	for _, p := range t.Publishers {
		alone, name := *t, pgx.Identifier{p.Name}.Sanitize()
		switch alone.Publishers = []publisher{p}; {
		case alone.rejection(t.current()) == "":
		case p.Member != "":
			statements = append(statements, fmt.Sprintf("ALTER PUBLICATION %s DROP TABLE ONLY %s", name, p.Member))
		default:
			statements = append(statements, fmt.Sprintf("/* the publication %s has whole schemas, so the table itself must change */", strings.ReplaceAll(name, "*", "?")))
		}
	}
	return statements
}

// keptLog is how much of the database's log a slot keeps, and how much it may.
type keptLog struct{ bytes, limit int64 }

// large means that the operator should hear of it, well before the follower gives up.
func (k keptLog) large() bool { return k.bytes > k.limit/4 }

func (k keptLog) String() string {
	return fmt.Sprintf("A follower's slot keeps %d MiB of the database's log (WAL) on disk.", k.bytes>>20)
}

// readKeptLog looks at the slots whose names have a prefix. Without a limit it takes the default. The server keeps
// max_wal_size anyway, so its disk should have room for a multiple of that.
func readKeptLog(ctx context.Context, conn *pgx.Conn, slots string, limit int64) (k keptLog, err error) {
	const query = `SELECT coalesce((SELECT max(pg_current_wal_lsn() - restart_lsn)::bigint FROM pg_replication_slots
			WHERE starts_with(slot_name, $1) AND temporary AND database = current_database()), 0),
		pg_size_bytes(current_setting('max_wal_size'))`
	var usual int64
	err = conn.QueryRow(ctx, query, slots).Scan(&k.bytes, &usual)
	k.limit = cmp.Or(limit, max(1<<30, 2*usual))
	return k, err
}

func (k keptLog) overLimit() error {
	return fmt.Errorf("the slot keeps more than %s of the database's log, so the follower gives it up; raise --max-kept-log unless a long transaction is the cause", bytesize.Format(k.limit))
}

// transaction is one that has written and not ended.
type transaction struct {
	ID                          string
	PID                         *int32  // nil if it is prepared
	Prepared                    *string // its name, for SQL
	Database, User, Application string
	Seconds                     *int64 // nil if this user may not see that
}

// usualTransaction is how long a transaction may be open without being named.
const usualTransaction = 3 * time.Second

// oldestTransaction looks at all databases of the server, which share one log. It returns nil if there is none, or it is young.
func oldestTransaction(ctx context.Context, conn *pgx.Conn) (*transaction, error) {
	const query = `SELECT id::text, pid, gid, coalesce(datname, ''), coalesce(usename, ''), application_name, extract(epoch FROM now() - began)::bigint FROM (
			SELECT backend_xid AS id, pid, NULL AS gid, datname, usename, application_name, xact_start AS began FROM pg_stat_activity WHERE backend_xid IS NOT NULL
			UNION ALL SELECT transaction, NULL, quote_literal(gid), database, owner, '', prepared FROM pg_prepared_xacts) t
		ORDER BY age(id) DESC LIMIT 1`
	rows, _ := conn.Query(ctx, query) // rows has the error
	tx, err := pgx.CollectOneRow(rows, pgx.RowToAddrOfStructByPos[transaction])
	if errors.Is(err, pgx.ErrNoRows) || err == nil && tx.Seconds != nil && *tx.Seconds < int64(usualTransaction.Seconds()) {
		return nil, nil
	}
	return tx, err
}

// harm names the transaction, after a sentence about its effect.
func (tx *transaction) harm(effect string) api.Harm {
	h := api.Harm{Problem: "The open write transaction " + tx.ID + " holds up the follower"}
	who := fmt.Sprintf("It belongs to the user %s in the database %s", tx.User, tx.Database)
	if tx.PID != nil {
		who += fmt.Sprintf(", with the process id %d", *tx.PID)
		if tx.Application != "" {
			who += " and the application name " + tx.Application
		}
		h.Cure = "Let it finish. If it is forgotten, this SQL ends its session and rolls it back. It spares a commit that waits for a synchronous standby: then bring that back."
		h.SQL = fmt.Sprintf("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_xid = '%s' AND wait_event IS DISTINCT FROM 'SyncRep'", tx.ID)
	} else {
		h.Cure = "It is prepared. Ask its transaction manager whether to commit it, or to run this SQL in that database."
		h.SQL = "ROLLBACK PREPARED " + *tx.Prepared
	}
	if tx.Seconds != nil {
		who += fmt.Sprintf(", and has been open for %v", time.Duration(*tx.Seconds)*time.Second)
	}
	h.Detail = effect + " The transaction is the oldest of the server. " + who + "."
	return h
}
