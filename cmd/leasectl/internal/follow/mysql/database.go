package mysql

import (
	"cmp"
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Database is a follow.Database.
type Database struct {
	*follow.Mapping
	Config *driver.Config
}

// Watch implements follow.Database. The server keeps no log for a follower, and no write fails because of one, so there is nothing to watch.
func (*Database) Watch(context.Context, *follow.Follower) {}

var refuse = follow.Refuse

// conn is one connection. It never reconnects by itself, because the address may lead to another server then.
type conn struct {
	*sql.Conn
	pool     *sql.DB
	mariaDB  bool
	server   string // differs between a primary and its replicas
	user     string // for GRANT
	database string // as the server spells it
}

// The numbers of the server's errors.
const (
	codeTooManyConnections = 1040
	codeNoRightOnDatabase  = 1044
	codeLogin              = 1045
	codeNoDatabase         = 1049
	codeNoRightOnTable     = 1142
	codeNoRightOnColumn    = 1143
	codeNoTable            = 1146
	codeTooManyOfUser      = 1203
	codeLockTimeout        = 1205
	codeUserLimit          = 1226
	codeNoRight            = 1227
	codeNeedsTLS           = 3159
)

func hasCode(err error, codes ...uint16) bool {
	e, ok := errors.AsType[*driver.MySQLError](err)
	return ok && slices.Contains(codes, e.Number)
}

func lacksRight(err error) bool {
	return hasCode(err, codeNoRightOnDatabase, codeNoRightOnTable, codeNoRightOnColumn, codeNoRight)
}

func (d *Database) connect(ctx context.Context) (_ *conn, err error) {
	config := d.Config.Clone()
	config.Timeout, config.InterpolateParams, config.ClientFoundRows = cmp.Or(config.Timeout, 5*time.Second), true, true
	config.Params, config.ColumnsWithAlias, config.Logger = nil, false, &driver.NopLogger{} // the driver also returns its errors
	if err := config.Apply(driver.Charset("utf8mb4", "")); err != nil {
		return nil, err
	}
	connector, err := driver.NewConnector(config)
	if err != nil {
		return nil, refuse("check --mysql: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, follow.QueryTimeout)
	defer cancel()
	c := &conn{pool: sql.OpenDB(connector)}
	if c.Conn, err = c.pool.Conn(ctx); err != nil {
		_ = c.pool.Close() // it has no connection
		return nil, explainConnect(err)
	}
	// A query that waits for a table's lock would hold up the writers behind it.
	_, err = c.ExecContext(ctx, "SET SESSION autocommit = 1, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', sql_quote_show_create = 1, lock_wait_timeout = 2")
	if err == nil {
		const query = "SELECT @@version LIKE '%MariaDB%', concat_ws(' ', @@server_id, @@hostname, @@port), current_user(), database()"
		err = c.QueryRowContext(ctx, query).Scan(&c.mariaDB, &c.server, &c.user, &c.database)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	if at := strings.LastIndex(c.user, "@"); at >= 0 {
		c.user = "'" + c.user[:at] + "'@'" + c.user[at+1:] + "'"
	}
	return c, nil
}

func explainConnect(err error) error {
	switch {
	case hasCode(err, codeTooManyConnections, codeTooManyOfUser, codeUserLimit):
		return fmt.Errorf("%w: %w", follow.ErrNoConnection, err)
	case hasCode(err, codeLogin, codeNoDatabase, codeNoRightOnDatabase, codeNeedsTLS):
		return refuse("the database rejects the login: check the user, the password, the database and tls in --mysql (%w)", err)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return refuse("cannot trust the database: check the host in --mysql, and name the file of its CA in SSL_CERT_FILE (%w)", err)
	case errors.Is(err, driver.ErrNoTLS):
		return refuse("the database has no TLS: check tls in --mysql (%w)", err)
	}
	return fmt.Errorf("the database cannot be reached: check --mysql, and that it is running (%w)", err)
}

func (c *conn) close() {
	_ = c.Close() // nothing is lost
	_ = c.pool.Close()
}

// show returns the rows of a statement by the names of their columns, which is how SHOW must be read: versions add columns.
func (c *conn) show(ctx context.Context, statement string, args ...any) (all []map[string]string, _ error) {
	rows, err := c.QueryContext(ctx, statement, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	for err == nil && rows.Next() {
		values, into := make([]sql.NullString, len(names)), make([]any, len(names))
		for i := range into {
			into[i] = &values[i]
		}
		err = rows.Scan(into...)
		row := make(map[string]string)
		for i, name := range names {
			row[strings.ToLower(name)] = values[i].String
		}
		all = append(all, row)
	}
	return all, cmp.Or(err, rows.Err())
}

// values returns the result of SHOW VARIABLES or SHOW STATUS, by names in lower case.
func (c *conn) values(ctx context.Context, statement string) (map[string]string, error) {
	rows, err := c.show(ctx, statement)
	all := make(map[string]string)
	for _, row := range rows {
		all[strings.ToLower(row["variable_name"])] = row["value"]
	}
	return all, err
}

func (c *conn) settings(ctx context.Context) (map[string]string, error) {
	return c.values(ctx, `SHOW GLOBAL VARIABLES WHERE variable_name IN
		('log_bin', 'binlog_format', 'binlog_row_image', 'binlog_row_metadata', 'gtid_mode', 'read_only', 'wsrep_on', 'group_replication_single_primary_mode')`)
}

// resets returns how many RESET statements the server has begun. Nothing else tells a new log from the old one, whose names and GTIDs it reuses.
func (c *conn) resets(ctx context.Context) (string, error) {
	is, err := c.values(ctx, `SHOW GLOBAL STATUS LIKE 'Com\_reset'`)
	return is["com_reset"], err
}

// checkServer returns an error unless this is a primary whose log has all its commits.
func (c *conn) checkServer(ctx context.Context) error {
	is, err := c.settings(ctx)
	if err != nil {
		return err
	}
	if err := c.checkSettings(is); err != nil {
		return err
	}
	replicas, status := "SHOW REPLICA STATUS", "SHOW BINARY LOG STATUS"
	if c.mariaDB {
		replicas = "SHOW ALL SLAVES STATUS"
	}
	sources, err := c.show(ctx, replicas)
	if err != nil {
		return c.explainRights(err)
	}
	if slices.ContainsFunc(sources, func(row map[string]string) bool {
		return cmp.Or(row["replica_io_running"], row["slave_io_running"]) != "No" || cmp.Or(row["replica_sql_running"], row["slave_sql_running"]) != "No"
	}) {
		return errReplica
	}
	log, err := c.show(ctx, status)
	if err != nil && !lacksRight(err) { // it has that name since MySQL 8.2
		log, err = c.show(ctx, "SHOW MASTER STATUS")
	}
	if err != nil {
		return c.explainRights(err)
	}
	if slices.ContainsFunc(log, func(row map[string]string) bool { return row["binlog_do_db"]+row["binlog_ignore_db"] != "" }) {
		return refuse("the server leaves statements out of its log, also some that change this database: remove binlog-do-db and binlog-ignore-db, and restart it")
	}
	return nil
}

var errReplica = refuse("--mysql leads to a replica, or to a server that is read-only: give the address of the primary")

func (c *conn) checkSettings(is map[string]string) error {
	var wrong []string
	for _, want := range [][2]string{{"binlog_format", "ROW"}, {"binlog_row_metadata", "FULL"}, {"gtid_mode", "ON"}, {"enforce_gtid_consistency", "ON"}} {
		name := strings.Replace(want[0], "enforce_gtid_consistency", "gtid_mode", 1) // the one needs the other
		if is[name] != want[1] && (name != "gtid_mode" || !c.mariaDB) {
			wrong = append(wrong, want[0]+" = "+want[1])
		}
	}
	if is["log_bin"] != "ON" {
		wrong = append(wrong, "log_bin")
	}
	switch {
	case is["binlog_row_metadata"] == "":
		return refuse("the server is too old: following needs MySQL 8.0 or MariaDB 10.11")
	case is["read_only"] != "OFF":
		return errReplica
	case is["wsrep_on"] == "ON" || is["group_replication_single_primary_mode"] == "OFF":
		return refuse("the server is one of several primaries, and cannot tell when the others show a commit: following needs a single one")
	case len(wrong) > 0:
		return refuse("the server does not log what a follower needs: add %s to its configuration, and restart it", strings.Join(wrong, ", "))
	}
	return nil
}

// explainRights adds the fix to the error of a user who may not ask about replication, or read the log.
func (c *conn) explainRights(err error) error {
	if !lacksRight(err) {
		return err
	}
	return c.needsGrant(err)
}

func (c *conn) needsGrant(err error) error {
	rights := "REPLICATION SLAVE, REPLICATION CLIENT"
	if c.mariaDB {
		rights = "REPLICATION SLAVE, BINLOG MONITOR, SLAVE MONITOR"
	}
	return refuse("the user may not read the log, or its state: run `GRANT %s ON *.* TO %s` (%w)", rights, c.user, err)
}

// Examine returns what keeps the followers of a database from running, if it has an installation.
func Examine(ctx context.Context, config *driver.Config) ([]api.Harm, error) {
	c, err := (&Database{Config: config}).connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.close()
	if _, err := c.show(ctx, "SELECT 1 FROM "+heartbeatTable+" LIMIT 1"); err != nil {
		if lacksRight(err) || hasCode(err, codeNoTable) {
			err = nil
		}
		return nil, err
	}
	is, err := c.settings(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.checkSettings(is); err != nil {
		problem, cure, _ := strings.Cut(err.Error(), ": ")
		return []api.Harm{{Problem: "No follower can run on this server", Detail: sentence(problem), Cure: sentence(cure)}}, nil
	}
	return nil, nil
}

func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] + "." }
