package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/test/database"
)

// session runs statements on a connection of their own, so that their settings end with them.
func (w *followedWorld) session(statements string) {
	w.t.Helper()
	db, err := sql.Open("mysql", w.server.DSN("shop")+"?multiStatements=true")
	require.NoError(w.t, err)
	defer db.Close()
	_, err = db.Exec(statements)
	require.NoError(w.t, err, statements)
}

// either returns the text for this server.
func (w *followedWorld) either(mariaDB, mySQL string) string {
	if w.kind == database.MariaDB {
		return mariaDB
	}
	return mySQL
}

// holdHeartbeats lets none commit until the transaction ends.
func (w *followedWorld) holdHeartbeats() *sql.Tx {
	tx, err := w.db.Begin()
	require.NoError(w.t, err)
	_, err = tx.Exec("SELECT * FROM leasecache_heartbeat FOR UPDATE")
	require.NoError(w.t, err)
	return tx
}

// commitWithoutReplica logs a commit that waits for a semi-synchronous replica until show is called. The follower must not count as one.
func (w *followedWorld) commitWithoutReplica(statement string) (show func()) {
	heartbeats := w.holdHeartbeats() // one that waited for the replica first would keep the commit out of the log
	variable := w.either("rpl_semi_sync_master", "rpl_semi_sync_source")
	w.exec("SET GLOBAL " + variable + "_timeout = 600000, GLOBAL " + variable + "_enabled = ON")
	done := make(chan error, 1)
	go func() {
		_, err := w.db.Exec(statement)
		done <- err
	}()
	w.await("the commit waits", func() bool {
		return w.text("SELECT count(*) FROM information_schema.processlist WHERE state LIKE '%semi-sync%' AND info LIKE 'UPDATE product%'") != "0"
	})
	return func() {
		require.Empty(w.t, done)
		w.exec("SET GLOBAL " + variable + "_enabled = OFF")
		require.NoError(w.t, errors.Join(<-done, heartbeats.Rollback()))
	}
}

// L17: 1 The commit is logged. 2 Its key is invalidated. 3 R fills the old row. 4 The commit becomes visible. Also with a follower that starts at 2.
func TestSchedule_L17_CommitThatIsLoggedButNotVisible(t *testing.T) {
	onServers(t, mysqlDatabases, func(t *testing.T, kind *database.Kind) {
		settings := []string{"rpl-semi-sync-master-wait-point=AFTER_SYNC"}
		if kind == database.MySQL {
			settings = []string{"plugin-load=semisync_source.so"}
		}
		w := newFollowedWorldOn(t, kind, settings...)
		f := w.start("--bound", "5m")
		awaitHit(w, w.products, 1, 120)
		show := w.commitWithoutReplica("UPDATE product SET cents = 130 WHERE id = 1")
		w.awaitAskingForVisibility()
		require.True(t, w.has("product:1"), "nothing is invalidated yet")
		show()
		awaitHit(w, w.products, 1, 130)

		// On MariaDB, a new file of the log makes the commit look visible.
		if kind == database.MariaDB {
			awaitHit(w, w.products, 2, 200)
			show = w.commitWithoutReplica("UPDATE product SET cents = 135 WHERE id = 1")
			var rotation sync.WaitGroup // it returns only after the commit
			rotation.Go(func() { _, _ = w.db.Exec("FLUSH LOCAL BINARY LOGS") })
			w.await("the early invalidation", func() bool { return !w.has("product:1") })
			awaitHit(w, w.products, 1, 130)
			show()
			rotation.Wait()
			w.settle()
			w.requirePrice(135)
			require.True(t, w.has("product:2"))
		}

		f.end(syscall.SIGKILL)
		show = w.commitWithoutReplica("UPDATE product SET cents = 140 WHERE id = 1")
		w.spawn("--dry-run").says(1, ".product: shop/product:1") // its stream has that commit
		show()
	})
}

// awaitAskingForVisibility returns when the server has had many queries, which only a follower that waits for a commit sends.
func (w *followedWorld) awaitAskingForVisibility() {
	queries := func() (n int) {
		var name string
		require.NoError(w.t, w.db.QueryRow("SHOW GLOBAL STATUS LIKE 'Questions'").Scan(&name, &n))
		return n
	}
	before, own := queries(), 0
	w.await("the follower asks", func() bool { own++; return queries()-before-own > 40 })
}

// L18: 1 A write is logged as something else than rows with all their columns. 2 The follower ignores it.
func TestSchedule_L18_WhatCannotBeMappedFlushes(t *testing.T) {
	onServers(t, mysqlDatabases, func(t *testing.T, kind *database.Kind) {
		w := newFollowedWorldOn(t, kind)
		w.exec("CREATE DATABASE other; CREATE TABLE other.product (id int PRIMARY KEY, cents int); INSERT INTO other.product VALUES (2, 0)")
		f := w.start()
		const update = "UPDATE shop.product SET cents = cents + 1 WHERE id = 1"
		cents := 120
		check := func(what string, flushes bool, write func()) {
			t.Helper()
			w.settle()
			awaitHit(w, w.products, 1, cents)
			awaitHit(w, w.lists, "office", cents)
			awaitHit(w, w.products, 2, 200)
			write()
			cents++
			awaitHit(w, w.products, 1, cents)
			awaitHit(w, w.lists, "office", cents)
			require.Equal(t, !flushes, w.has("product:2"), what)
		}
		for _, c := range []struct {
			flushes bool
			writes  string
		}{
			{true, "USE other; SET SESSION binlog_format = STATEMENT; " + update},
			{true, "CREATE TABLE _product_gho LIKE product; INSERT INTO _product_gho SELECT id, category, cents + (id = 1), brand FROM product; " +
				"rename /* gh-ost */ TABLE product TO _product_del, _product_gho TO product"},
			{false, "SET SESSION binlog_row_image = MINIMAL; " + update}, // the list is flushed
			{false, "UPDATE other.product SET cents = 1; FLUSH LOCAL BINARY LOGS; " + update},
			{false, w.either("SET GLOBAL log_bin_compress = ON, GLOBAL log_bin_compress_min_len = 10; ", "SET SESSION binlog_transaction_compression = ON; ") + update},
			{false, "XA START 'r'; DELETE FROM other.product; XA END 'r'; XA PREPARE 'r'; XA ROLLBACK 'r'; XA START 'o'; " + update + "; XA END 'o'; XA COMMIT 'o' ONE PHASE"},
		} {
			check(c.writes, c.flushes, func() { w.session(c.writes) })
		}
		check("the manual's cure for changes that are not logged", true, func() {
			w.session("SET sql_log_bin = 0; " + update + "; SET sql_log_bin = 1; ANALYZE TABLE leasecache_heartbeat")
		})
		w.exec("SET GLOBAL local_infile = ON")
		mysql.RegisterReaderHandler(t.Name(), func() io.Reader { return strings.NewReader(fmt.Sprintf("1\toffice\t%d\t1\n", cents+1)) })
		defer mysql.DeregisterReaderHandler(t.Name())
		for _, format := range []string{"ROW", "STATEMENT"} {
			check("LOAD DATA as "+format, format == "STATEMENT", func() {
				w.session("SET SESSION binlog_format = " + format + "; LOAD DATA LOCAL INFILE 'Reader::" + t.Name() + "' REPLACE INTO TABLE product")
			})
		}
		check("a dump's lock", false, func() {
			dump, err := w.db.Conn(t.Context())
			require.NoError(t, err)
			defer dump.Close()
			_, err = dump.ExecContext(t.Context(), w.either("LOCK TABLES leasecache_heartbeat READ", "FLUSH TABLES WITH READ LOCK"))
			require.NoError(t, err)
			f.says(1, "--single-transaction")
			_, err = dump.ExecContext(t.Context(), "UNLOCK TABLES; "+update)
			require.NoError(t, err)
		})
		if kind == database.MySQL {
			w.exec(`ALTER TABLE product ADD j json; UPDATE product SET j = json_object('a', 1, 'b', repeat('x', 100))`)
			check("a part of JSON", false, func() {
				w.session("SET SESSION binlog_row_value_options = PARTIAL_JSON; " + strings.Replace(update, "SET", "SET j = json_set(j, '$.a', 2),", 1))
			})
		}
		if kind == database.MySQL && !strings.HasPrefix(w.text("SELECT @@version"), "8.0") {
			check("a tagged GTID", false, func() { w.session("SET gtid_next = 'AUTOMATIC:import'; " + update) })
		}
		w.session("XA START 'x', 'y', 7; " + update + "; XA END 'x', 'y', 7; XA PREPARE 'x', 'y', 7")
		check("XA", true, func() { w.await("XA", func() bool { _, err := w.db.Exec("XA COMMIT 'x', 'y', 7"); return err == nil }) })
		for _, reason := range []string{"a statement: UPDATE", "a statement: RENAME", "a statement: XA COMMIT", "lacks the values for its keys"} {
			require.Contains(t, f.String(), reason)
		}
		require.Equal(t, 1, strings.Count(f.String(), "msg=following"))

		w.exec("SET GLOBAL binlog_row_metadata = MINIMAL; " + update)
		w.await("a changed setting", func() bool { return !w.has("product:1") })
		f.says(1, "add binlog_row_metadata = FULL")
	})
}

// unloggedCascades makes MySQL 9.6 behave like the other servers, which ignore it.
const unloggedCascades = "loose-innodb-native-foreign-keys=ON"

// L19: 1 A parent is deleted. 2 The server deletes its children, and logs only the parent.
func TestSchedule_L19_Cascades(t *testing.T) {
	onServers(t, mysqlDatabases, func(t *testing.T, kind *database.Kind) {
		w := newFollowedWorldOn(t, kind, unloggedCascades)
		w.exec("CREATE DATABASE other; CREATE TABLE other.`ma``ker` (id int PRIMARY KEY, name text); INSERT INTO other.`ma``ker` VALUES (1, ''), (2, '');" +
			"ALTER TABLE brand ADD maker int; UPDATE brand SET maker = id")
		require.Contains(t, w.follow(0, "install"), "product:{id:int}: each DELETE in shop.brand flushes all these keys")
		f := w.start("--bound", "1m")
		awaitHit(w, w.products, 2, 200)
		w.exec("INSERT INTO brand VALUES (3, NULL); UPDATE brand SET id = 4 WHERE id = 3")
		w.settle()
		require.True(t, w.has("product:2"))

		// The DELETE comes before a heartbeat can read the new foreign key.
		heartbeats := w.holdHeartbeats()
		w.exec("ALTER TABLE brand ADD FOREIGN KEY (maker) REFERENCES other.`ma``ker` (id) ON DELETE CASCADE ON UPDATE CASCADE")
		w.await("the flush", func() bool { return !w.has("product:2") })
		awaitHit(w, w.products, 2, 200)
		w.exec("DELETE FROM other.`ma``ker` WHERE id = 2")
		awaitHit(w, w.products, 2, noRow)
		require.NoError(t, heartbeats.Rollback())

		f.says(2, "each DELETE in other.ma`ker")
		w.settle()
		for _, c := range []struct {
			write string
			keeps bool
		}{{"UPDATE other.`ma``ker` SET name = 'x'", true}, {"UPDATE other.`ma``ker` SET id = 5", true}, {"DELETE FROM other.`ma``ker`", false}} {
			awaitHit(w, w.products, 1, 120)
			w.exec(c.write)
			w.settle()
			require.Equal(t, c.keeps, w.has("product:1"), c.write)
		}
	})
}

// L20: 1 A program reads the key login:BÖB, and the server finds bob. 2 The follower invalidates login:bob.
func TestSchedule_L20_SpellingsOfKeys(t *testing.T) {
	onServers(t, mysqlDatabases, func(t *testing.T, kind *database.Kind) {
		w := newFollowedWorldOn(t, kind)
		type column struct{ typ, placeholder, value, key, more string }
		columns := []column{
			{"int unsigned", "{k:int}", "4000000000", "4000000000", ""},
			{"bigint unsigned", "{k}", "18446744073709551615", "18446744073709551615", ""},
			{"mediumint", "{k:int}", "-7", "-7", ""},
			{"boolean", "{k}", "true", "true", ""},
			{"varchar(20) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", "{k}", "'Böb '", "Böb", ""},
			{"char(20) CHARACTER SET latin1 COLLATE latin1_bin", "{k}", "'Böb€'", "Böb€", ""},
			{"varchar(20) CHARACTER SET utf8mb4", "{k}", "'BÖB'", "böb", "normalized = true"},
			{"enum('new', 'Über') CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", "{k}", "'Über'", "Über", ""},
			{"varbinary(20)", "{k}", "''", "", ""},
			{"binary(4)", "{k:hex}", "X'ab00cd00'", "ab00cd00", ""},
			{"date", "{k}", "'2024-02-29'", "2024-02-29", ""},
			{"date", "{k}", "0", "0001-01-01T00:00:00Z", ""},
			{"datetime(3)", "{k}", "0", "0001-01-01T00:00:00Z", ""},
			{"datetime(3)", "{k}", "'2024-02-29 10:00:00.120'", "2024-02-29T10:00:00.12Z", ""},
			{"timestamp NULL", "{k}", "'2024-02-29 10:00:00'", "2024-02-29T10:00:00Z", "normalized = true"},
			{"varbinary(8)", "{k:hex}", "'ab'", "6162", "[[rule]]\nkey = 'text:{k}'\nfrom = [{ table = 't15' }]"},
		}
		const id, digits = "7d444840-9dc0-41d1-b245-5ffdce74fa00", "7d4448409dc041d1b2455ffdce74fa00"
		for _, placeholder := range []string{"{k}", "{k:uuid}"} {
			columns = append(columns,
				column{"binary(16)", placeholder, "X'" + digits + "'", id, ""},
				column{"binary(16)", placeholder, "X'41d19dc07d444840b2455ffdce74fa00'", id, ""}, // from UUID_TO_BIN(id, 1)
				column{"char(32)", placeholder, "'" + digits + "'", id, "normalized = true"},
				column{"char(36)", placeholder, "'" + id + "'", strings.ToUpper(id), ""},
				column{w.either("uuid", "varchar(36) COLLATE utf8mb4_bin"), placeholder, "'" + id + "'", digits, ""})
		}
		flushing := []column{{"varchar(20) CHARACTER SET utf8mb4", "{k}", "'bob'", "BÖB", ""}, {"timestamp NULL", "{k}", "'2024-02-29 10:00:00'", "2024-02-29T12:00:00Z", ""}}
		if kind == database.MariaDB {
			for _, id := range []string{"01234567-89ab-1def-8123-456789abcd00", "01234567-89ab-4def-9123-456789abcdef", "01234567-89ab-7def-a123-456789abcdef"} {
				columns = append(columns, column{"uuid", "{k}", "'" + id + "'", id, ""})
			}
			flushing = append(flushing, column{"varbinary(20) COMPRESSED", "{k}", "'bob'", "bob", ""})
		}
		exact := len(columns)
		columns = append(columns, flushing...)
		for i, c := range columns {
			w.exec(fmt.Sprintf("CREATE TABLE t%d (j json, d decimal(5, 2), K %s)", i, c.typ))
			w.mapping += fmt.Sprintf("[[rule]]\nkey = 't%d:%s'\nfrom = [{ table = 't%[1]d' }]\n%[3]s\n", i, c.placeholder, c.more)
		}
		out := w.follow(0, "install")
		require.Regexp(t, fmt.Sprintf(`each change of t%d flushes all these keys, because k has the collation \w+_ci`, exact), out)
		require.Equal(t, len(flushing), strings.Count(out, "each change of t"))
		w.start()
		for i, c := range columns {
			for _, key := range []string{c.key, "1234"} {
				name := fmt.Sprintf("t%d:%s", i, key)
				load := func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte("x")}, nil }
				w.await(name, func() bool {
					_, err := w.client.Get(t.Context(), name, load)
					return err == nil && w.has(name)
				})
			}
			w.session(fmt.Sprintf(`SET time_zone = '+00:00', sql_mode = ''; INSERT INTO t%d VALUES ('{"a": 1}', 1.5, %s)`, i, c.value))
		}
		w.settle()
		for i, c := range columns {
			assert.False(t, w.has(fmt.Sprintf("t%d:%s", i, c.key)), c.typ)
			assert.Equal(t, i < exact, w.has(fmt.Sprintf("t%d:1234", i)), c.typ)
		}
		asGiven := cache.Normalize(func(id string) string { return id }) // so that the node decides which spellings are cached
		ids := cacheOf[string](w, "t19", "SELECT count(*) FROM t19 WHERE k = $1", asGiven)
		awaitHit(w, ids, strings.ToUpper(id), 1)
		for _, unusual := range []string{"7D" + id[2:], id + " "} {
			_, err := ids.Get(t.Context(), unusual)
			require.NoError(t, err)
			require.False(t, w.has(ids.Key(unusual)), unusual)
		}
	})
}

// L18: MariaDB logs rows that look complete, and name another key than the one that has changed.
func TestSchedule_L18_MisleadingRowsOfMariaDB(t *testing.T) {
	w := newFollowedWorldOn(t, database.MariaDB)
	w.exec(`CREATE TABLE replaced (id int DEFAULT 1 PRIMARY KEY, u int UNIQUE, n int); INSERT INTO replaced VALUES (2, 2, 10);
		SET GLOBAL mysql56_temporal_format = OFF;
		CREATE TABLE old (at datetime(3), id int, n int); INSERT INTO old VALUES (now(), 1, 10), (now(), 2, 20);
		CREATE TABLE parent (at datetime(3), id int PRIMARY KEY, n int); INSERT INTO parent VALUES (now(), 1, 0);
		CREATE TABLE child (id int PRIMARY KEY, n int, FOREIGN KEY (n) REFERENCES parent (id) ON UPDATE CASCADE); INSERT INTO child VALUES (1, 1)`)
	cases := []struct {
		table, write  string
		before, after int
	}{
		{"replaced", "SET binlog_row_image = MINIMAL; REPLACE INTO replaced (u, n) VALUES (2, 11)", noRow, 11},
		{"old", "UPDATE old SET n = n + 1", 10, 11},
		{"child", "UPDATE parent SET id = 2", 1, 2},
	}
	for _, c := range cases {
		w.mapping += fmt.Sprintf("[[rule]]\nkey = '%s:{id:int}'\nfrom = [{ table = '%[1]s' }]\n", c.table)
	}
	out := w.follow(0, "install")
	require.Contains(t, out, "replaced has a further unique key")
	require.Contains(t, out, "ALTER TABLE old FORCE")
	w.start()
	for _, c := range cases {
		values := cacheOf[int](w, c.table, "SELECT n FROM "+c.table+" WHERE id = $1")
		awaitHit(w, values, 1, c.before)
		w.session(c.write)
		awaitHit(w, values, 1, c.after)
	}
	w.exec("SET GLOBAL mysql56_temporal_format = ON; ALTER TABLE old FORCE")
	require.NotContains(t, w.follow(0, "install"), "FORCE")
}

func TestFollowRefusalsOfMySQL(t *testing.T) {
	onServers(t, mysqlDatabases, func(t *testing.T, kind *database.Kind) {
		w := newFollowedWorldOn(t, kind, unloggedCascades)
		w.exec(`CREATE TABLE plain (id int) ENGINE = MyISAM; CREATE VIEW branded AS SELECT * FROM brand; CREATE TABLE price (id decimal(5, 2));
			CREATE USER f IDENTIFIED BY 'secret'`)
		tables := func() string {
			return w.text("SELECT count(*) FROM information_schema.tables WHERE table_schema = 'shop'")
		}
		refused := func(verb, cure string) (out string) {
			t.Helper()
			before := tables()
			out = w.follow(1, verb)
			require.Contains(t, out, cure)
			require.Equal(t, 1, strings.Count(out, "\n"), out)
			require.Equal(t, before, tables())
			return out
		}
		for entry, cure := range map[string]string{
			`"none"`: "does not exist", `"plain"`: "ENGINE = InnoDB", `"branded"`: "is a view", `"price"`: "is decimal(5,2)", `"brand", id = "code"`: "no column code",
		} {
			w.mapping = followMapping + "[[rule]]\nkey = 'k:{id}'\nfrom = [{table = " + entry + "}]"
			refused("install", cure)
		}
		w.mapping = "[[rule]]\nkey = 'k:{id:int}'\nquery = 'SELECT 1 FROM product p, branded WHERE p.id = {id}'\nfrom = [{ table = 'product' }]"
		entry := regexp.MustCompile(`the query reads shop.brand, which from lacks.* add (\{.*\})`).FindStringSubmatch(w.follow(0, "install", "--print"))
		require.NotNil(t, entry)
		w.mapping = strings.Replace(w.mapping, "}]", "}, "+entry[1]+"]", 1)
		require.NotContains(t, w.follow(0, "install", "--print"), "which from lacks")
		w.mapping = `tables = ["*"]`
		refused("install", "cached queries need PostgreSQL")
		refused("run", "cached queries need PostgreSQL")
		w.mapping = followMapping
		require.Contains(t, w.follow(2, "explain", "SELECT 1"), "only PostgreSQL")
		require.Contains(t, w.follow(2, "run", "--max-kept-log=1GiB"), "only to --postgres")

		wrong := [][3]string{
			{"binlog_format = MIXED", "add binlog_format = ROW", "binlog_format = ROW"},
			{"binlog_row_metadata = MINIMAL", "add binlog_row_metadata = FULL", "binlog_row_metadata = FULL"},
			{"read_only = ON", "replica", "read_only = OFF"},
		}
		if kind == database.MySQL {
			wrong = append(wrong, [3]string{"gtid_mode = ON_PERMISSIVE", "gtid_mode = ON, enforce_gtid_consistency = ON", "gtid_mode = ON"})
		}
		for _, s := range wrong {
			w.exec("SET GLOBAL " + s[0])
			refused("install", s[1])
			refused("run", s[1])
			w.exec("SET GLOBAL " + s[2])
		}

		// This replica is not read-only. Its source is a socket of the test that never answers.
		source, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		port := source.Addr().(*net.TCPAddr).Port
		w.exec(fmt.Sprintf(w.either("CHANGE MASTER TO master_host = '127.0.0.1', master_port = %d; START SLAVE SQL_THREAD",
			"CHANGE REPLICATION SOURCE TO source_host = '127.0.0.1', source_port = %d; START REPLICA SQL_THREAD"), port))
		refused("install", "replica")
		require.NoError(t, source.Close())
		w.exec("STOP REPLICA")

		// Each message has the GRANT that cures it, and these are all that a follower needs.
		own := w.dsn
		w.dsn = strings.Replace(own, "root@", "f:wrong@", 1)
		refused("run", "rejects the login")
		w.dsn = strings.Replace(own, "root@", "f:secret@", 1)
		w.exec("GRANT SELECT ON shop.product TO f")
		grant := func(verb, part string) {
			w.exec(regexp.MustCompile("run `(GRANT .*?')` ").FindStringSubmatch(refused(verb, part))[1])
		}
		grant("install", "REPLICATION SLAVE")
		grant("install", "GRANT SELECT ON `shop`.`brand`")
		grant("install", "GRANT SELECT ON `shop`.*")
		w.exec("GRANT CREATE ON shop.* TO f")
		refused("install", "nothing was changed")
		w.exec("REVOKE CREATE ON shop.* FROM f")
		w.follow(0, "install", "--mysql", own)
		grant("run", "GRANT UPDATE")
		w.exec("REVOKE REPLICATION SLAVE ON *.* FROM f")
		grant("run", "REPLICATION SLAVE")
		w.start()
		awaitHit(w, w.products, 1, 120)

		w.exec("SET GLOBAL binlog_format = STATEMENT")
		var doctor strings.Builder
		require.Equal(t, 1, run(t.Context(), []string{"--server", w.node.Admin, "doctor", "--mysql", own}, &doctor, &doctor))
		require.Contains(t, doctor.String(), "Add binlog_format = ROW")
	})
}

func TestFollowRefusesAFilteredLog(t *testing.T) {
	onServers(t, mysqlDatabases, func(t *testing.T, kind *database.Kind) {
		require.Contains(t, newFollowedWorldOn(t, kind, "binlog-ignore-db=scratch").follow(1, "install"), "remove binlog-do-db and binlog-ignore-db")
	})
}

func TestFollowerOfMySQLWithTLS(t *testing.T) {
	onServers(t, mysqlDatabases, func(t *testing.T, kind *database.Kind) {
		dir, err := os.MkdirTemp("", "leasecache-tls-") // the server may run as another user
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
		authority, err := certs.NewAuthority(filepath.Join(t.TempDir(), "ca"))
		require.NoError(t, err)
		_, err = authority.Issue(dir, certs.Subject{Role: certs.RoleNode, Name: "db", Hosts: []string{"127.0.0.1"}}, time.Hour)
		require.NoError(t, err)
		files := certs.InDir(dir)
		require.NoError(t, errors.Join(os.Chmod(dir, 0o755), os.Chmod(files.Key, 0o644)))
		w := newFollowedWorldOn(t, kind, "ssl-cert="+files.Cert, "ssl-key="+files.Key)
		w.exec("CREATE USER f IDENTIFIED BY 'secret' REQUIRE SSL; GRANT ALL ON *.* TO f")
		w.follow(0, "install")
		w.dsn = strings.Replace(w.dsn, "root@", "f@", 1) + "?tls=true"
		require.Contains(t, w.follow(1, "run"), "SSL_CERT_FILE")
		w.env = []string{"SSL_CERT_FILE=" + files.CA, "MYSQL_PWD=secret"}
		w.spawn().says(1, "msg=following")
		awaitHit(w, w.products, 1, 120)
		w.exec("UPDATE product SET cents = 130")
		awaitHit(w, w.products, 1, 130)
	})
}
