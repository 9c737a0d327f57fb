package replicas

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/client/internal/warning"
)

// MySQL is the Dialect for replicas of MySQL and MariaDB with GTIDs.
type MySQL struct {
	// StateOf returns the SQLSTATE of a driver's error, or "".
	StateOf func(error) string
}

// MariaDB executes the comments with an M, and MySQL those with a version.
const (
	// myPrimary reads gtid_owned first. MySQL shows a commit before it moves its GTID from there to gtid_executed. FOR UPDATE locks nothing, but
	// makes a proxy choose the primary.
	myPrimary = `SELECT coalesce(DATABASE(), ''), @@read_only, @@log_bin,
		/*M! 'MariaDB', @@server_id, @@gtid_slave_pos, @@gtid_binlog_pos */
		/*!80001 @@gtid_mode, @@server_uuid, @@GLOBAL.gtid_owned, @@GLOBAL.gtid_executed */ FOR UPDATE`

	// myReplica has the filters, because a transaction that is filtered out still counts as executed. MySQL shows none without performance_schema.
	myReplica = `SELECT coalesce(DATABASE(), ''), @@read_only, @@log_bin,
		/*M! 'MariaDB', @@server_id, @@gtid_slave_pos, concat(@@hostname, ':', @@port),
			concat_ws('', @@replicate_do_db, @@replicate_do_table, @@replicate_wild_do_table),
			concat_ws(',', @@replicate_ignore_db, @@replicate_ignore_table, @@replicate_wild_ignore_table) */
		/*!80001 @@gtid_mode, @@server_uuid, @@GLOBAL.gtid_executed, '',
			(SELECT if(@@performance_schema, coalesce(max(filter_rule), ''), '?') ` + myFilters + ` NOT LIKE '%IGNORE%'),
			(SELECT coalesce(json_arrayagg(filter_rule), '') ` + myFilters + ` LIKE '%IGNORE%') */`
	myFilters = `FROM performance_schema.replication_applier_filters WHERE filter_name`

	mariaDB = "MariaDB"
)

func (m MySQL) state(err error) string { return m.StateOf(err) }

func (m MySQL) primary(ctx context.Context, c Conn) (position, error) {
	var database, readOnly, logs, mode, server, earlier, later string
	err := c.Row(ctx, myPrimary, &database, &readOnly, &logs, &mode, &server, &earlier, &later)
	switch {
	case err != nil:
		return position{}, err
	case isOn(readOnly):
		return position{}, unproven("that server is read-only", "connect the fence to the primary")
	case !isOn(logs), mode != mariaDB && !isOn(mode):
		return position{}, unproven("its commits have no GTIDs", "start the primary with log_bin, and on MySQL with gtid_mode=ON")
	}
	p, err := myPosition(database, mode, server, earlier+","+later)
	if err == nil && len(p.applied) == 0 {
		return p, unproven("it has no GTID yet", "none; the first write gives it one")
	}
	return p, err
}

func (m MySQL) replica(ctx context.Context, c Conn) (position, error) {
	var database, readOnly, logs, mode, server, applied, address, filters, ignored string
	err := c.Row(ctx, myReplica, &database, &readOnly, &logs, &mode, &server, &applied, &address, &filters, &ignored)
	filters = cmp.Or(filters, ignoredUserTable(ignored))
	switch {
	case err != nil && m.StateOf(err) == "42000":
		return position{}, &warning.Cured{Err: err, Cure: "on the primary, GRANT SELECT ON performance_schema.replication_applier_filters to the user"}
	case err != nil:
		return position{}, err
	case mode != mariaDB && !isOn(mode):
		return position{}, unproven("it has no GTIDs", "start the replica with gtid_mode=ON")
	case !isOn(readOnly) && (mode == mariaDB || !isOn(logs)): // otherwise its own writes show in its GTIDs
		return position{}, unproven("it accepts writes", "set read_only=1 on the replica, unless it was promoted")
	case filters == "?":
		return position{}, unproven("it does not show its filters", "start the replica with performance_schema=ON")
	case filters != "":
		return position{}, unproven("it filters the primary's changes: "+filters, "remove the replica's filters, or use another replica")
	}
	p, err := myPosition(database, mode, server, applied)
	p.address = address
	return p, err
}

// systemSchemas hold no rows of an application. The replicas of hosted services ignore some of their tables.
var systemSchemas = []string{"mysql", "sys", "performance_schema", "information_schema", "innodb_memcache"}

// ignoredUserTable returns the first rule that may ignore a table outside of systemSchemas, or "". MariaDB lists its rules with
// commas. MySQL has a JSON array of such lists, because group_concat would cut them.
func ignoredUserTable(rules string) string {
	var lists []string
	if json.Unmarshal([]byte(rules), &lists) == nil {
		rules = strings.Join(lists, ",")
	}
	for rule := range strings.SplitSeq(rules, ",") {
		schema, _, _ := strings.Cut(rule, ".")
		schema = strings.ReplaceAll(schema, `\_`, "_")
		if rule != "" && !slices.Contains(systemSchemas, schema) {
			return rule
		}
	}
	return ""
}

// flush has nothing to do, because the position has only commits, which the primary sends at once.
func (MySQL) flush(context.Context, Conn) error { return nil }

func myPosition(database, mode, server, gtids string) (position, error) {
	parse := parseMySQL
	if mode == mariaDB {
		parse = parseMariaDB
	}
	applied, err := parse(gtids)
	return position{history: "database `" + database + "`", server: server, applied: applied}, err
}

func (m MySQL) begin(ctx context.Context, c Conn, _ position, _, chain bool) (position, error) {
	// SET TRANSACTION fails if the connection was left in a transaction.
	statements := []string{"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", "START TRANSACTION READ ONLY"}
	if chain {
		statements = []string{"ROLLBACK AND CHAIN"}
	}
	for _, statement := range statements {
		if _, err := c.Exec(ctx, statement); err != nil {
			return position{}, err
		}
	}
	return m.replica(ctx, c)
}

// isOn reports whether a setting is on. Its value is a number or a word, depending on the version.
func isOn(value string) bool {
	return value != "0" && !strings.HasPrefix(strings.ToUpper(value), "OFF") && value != "ON_PERMISSIVE"
}
