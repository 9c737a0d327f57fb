package main

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

// byPrimaryKey is followMapping without the rule that needs REPLICA IDENTITY FULL.
var byPrimaryKey = followMapping[:strings.LastIndex(followMapping, "[[rule]]")]

func (w *followedWorld) version() int {
	n, err := strconv.Atoi(w.text("SHOW server_version_num"))
	require.NoError(w.t, err)
	return n / 10000
}

// rejects reports whether the server refuses updates of the products, and checks that deletes fare the same.
func (w *followedWorld) rejects() bool {
	w.t.Helper()
	_, update := w.db.Exec("UPDATE product SET cents = cents")
	_, remove := w.db.Exec("DELETE FROM product WHERE cents < 0")
	require.Equal(w.t, update == nil, remove == nil, "%v, %v", update, remove)
	return update != nil
}

// harms returns the findings of doctor about the database.
func (w *followedWorld) harms(flags ...string) []api.Finding { return w.findings("database", flags...) }

// findings returns those of one check of doctor.
func (w *followedWorld) findings(check string, flags ...string) []api.Finding {
	var out, errs process.Output
	run(w.t.Context(), append([]string{"--server", w.node.Admin, "doctor", "-o", "json"}, flags...), &out, &errs)
	var e struct{ Findings []api.Finding }
	require.NoError(w.t, json.Unmarshal([]byte(out.String()), &e), "%s", &errs)
	return slices.DeleteFunc(e.Findings, func(f api.Finding) bool { return f.Check != check })
}

// awaitHarm waits for one finding with a text, and returns its SQL.
func (w *followedWorld) awaitHarm(text string, flags ...string) (sql string) {
	w.t.Helper()
	var found []api.Finding
	w.await(text, func() bool {
		found = w.harms(flags...)
		return len(found) == 1 && strings.Contains(found[0].Problem+found[0].Detail, text)
	})
	quoted, ok := strings.CutPrefix(found[0].Command, "psql DSN -c ")
	require.True(w.t, ok, found[0].Command)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `'\''`, "'")
}

func TestDoctorNamesNewerPostgres(t *testing.T) {
	w := newFollowedWorld(t)
	w.follow(0, "install")
	require.Empty(t, w.harms("--postgres", w.dsn))

	w.exec(`CREATE FUNCTION current_setting(text) RETURNS text LANGUAGE sql
		AS $$SELECT CASE $1 WHEN 'server_version_num' THEN '990000' ELSE pg_catalog.current_setting($1) END$$`)
	w.dsn += "&search_path=public,pg_catalog"
	w.awaitHarm("PostgreSQL 99 is newer", "--postgres", w.dsn)

	w.start()
	w.awaitHarm("PostgreSQL 99 is newer") // the follower reports it
}

// followsAgain checks that a write is accepted, and reaches both kinds of keys.
func (w *followedWorld) followsAgain() {
	w.t.Helper()
	for _, cents := range []int{7, 8} {
		w.exec("UPDATE product SET cents = $1, category = 'again' WHERE id = 1", cents)
		awaitHit(w, w.products, 1, cents)
		awaitHit(w, w.lists, "again", cents)
	}
}

// Each migration makes the table reject writes. That is cured once with the SQL of doctor, and once by a repeated install.
func TestTableThatRejectsWrites(t *testing.T) {
	const partitioned = `DROP TABLE product; CREATE TABLE product (id int NOT NULL, category text NOT NULL, cents int) PARTITION BY RANGE (id);
		CREATE UNIQUE INDEX by_id ON product (id, category); CREATE TABLE low PARTITION OF product FOR VALUES FROM (0) TO (10);
		INSERT INTO product VALUES (1, 'office', 120); ALTER TABLE low REPLICA IDENTITY FULL; `
	// As 0.4.0 installed it.
	const publishParent = `DO $$DECLARE p name := (SELECT pubname FROM pg_publication); BEGIN EXECUTE format('ALTER PUBLICATION %I SET TABLE product', p); END$$; `
	const newPartition = publishParent + "CREATE TABLE high PARTITION OF product FOR VALUES FROM (10) TO (20)"
	for name, c := range map[string]struct {
		since               int // the version
		before              string
		warning, migration  string
		cause, cure, result string
	}{
		"dropped primary key": {
			before: "ALTER TABLE product DROP CONSTRAINT product_pkey, ALTER category SET NOT NULL, " +
				"ADD CONSTRAINT product_pkey PRIMARY KEY (id, category)",
			warning:   "follow.md#migrations",
			migration: "ALTER TABLE product DROP CONSTRAINT product_pkey", cause: "no primary key", cure: "IDENTITY FULL", result: "1{product}",
		},
		"identity nothing": {
			migration: "ALTER TABLE product REPLICA IDENTITY NOTHING", cause: "no primary key or other", cure: "IDENTITY DEFAULT", result: "1{product}",
		},
		"partition of a parent with FULL": {
			before: partitioned + "ALTER TABLE product REPLICA IDENTITY FULL", warning: "a new partition",
			migration: newPartition, cause: "public.high", cure: "IDENTITY FULL", result: "1{high,low,product}",
		},
		"partition of a parent with an index": {
			before: partitioned + "ALTER TABLE product REPLICA IDENTITY USING INDEX by_id", warning: "a new partition",
			migration: newPartition, cause: "public.high", cure: "IDENTITY USING INDEX", result: "1{low}",
		},
		"list of columns": {
			since: 15, migration: "CREATE PUBLICATION narrow FOR TABLE product (id, cents)", cause: "publication narrow", cure: "IDENTITY DEFAULT", result: "2{}",
		},
		"virtual column": {
			since: 18, warning: "virtual generated column",
			migration: "ALTER TABLE product ADD euros numeric GENERATED ALWAYS AS (cents / 100.0)", cause: "generated column euros", cure: "IDENTITY DEFAULT", result: "1{}",
		},
		"virtual column and an identity of its own": {
			since: 18, before: "ALTER TABLE product REPLICA IDENTITY FULL", warning: "virtual generated column",
			migration: "ALTER TABLE product ADD euros numeric GENERATED ALWAYS AS (cents / 100.0)", cause: "generated column euros", cure: "IDENTITY DEFAULT", result: "1{}",
		},
	} {
		for _, by := range []string{"doctor", "install"} {
			t.Run(name+", cured by "+by, func(t *testing.T) {
				kind := database.Postgres
				if c.since == 18 {
					kind = database.Postgres18
				}
				w := newFollowedWorldOn(t, kind)
				if w.version() < c.since {
					t.Skip("this came with PostgreSQL", c.since)
				}
				w.exec(c.before + "; CREATE ROLE follower LOGIN REPLICATION")
				require.Contains(t, w.follow(0, "install"), c.warning)
				owner := w.dsn
				w.dsn += "&user=follower"
				f := w.spawn().says(1, "msg=following")
				require.Empty(t, w.harms("--postgres", w.dsn))
				w.exec(c.migration)
				require.True(t, w.rejects())

				sql := w.awaitHarm(c.cause)
				require.Contains(t, sql, c.cure)
				require.Equal(t, sql, w.awaitHarm(c.cause, "--postgres", w.dsn), "it is shown once")
				f.says(1, "level=ERROR").says(1, strconv.Quote(sql))
				if w.dsn = owner; by == "doctor" {
					w.exec(sql)
				} else {
					w.follow(0, "install")
					require.Equal(t, c.result, w.installed())
					require.Contains(t, w.follow(0, "install", "--print"), "no change")
				}
				require.False(t, w.rejects())
				w.followsAgain()
				w.await("doctor is content", func() bool { return len(w.harms("--postgres", w.dsn)) == 0 })
			})
		}
	}
}

func TestUpgradeToPostgres18(t *testing.T) {
	if !database.Postgres18.Wanted(t) {
		t.SkipNow()
	}
	w := newFollowedWorld(t)
	if w.version() >= 18 {
		t.Skip("the usual PostgreSQL is not older")
	}
	require.Contains(t, w.follow(0, "install"), "generated column that is added later")
	w.exec("ALTER TABLE product ADD euros numeric GENERATED ALWAYS AS (cents / 100.0) STORED")
	require.Contains(t, w.follow(0, "install"), "after an upgrade to PostgreSQL 18")
	require.NoError(t, w.db.Close())
	upgraded, err := w.server.Upgrade(database.Postgres18)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, upgraded.Stop()) })
	w.open(upgraded)
	w.dsn = upgraded.DSN("postgres")
	require.True(t, w.rejects())
	require.Contains(t, w.awaitHarm("generated column euros", "--postgres", w.dsn), "publish_generated_columns", "no follower runs")
	w.start()
	require.Equal(t, "1{product}", w.installed())
	w.followsAgain()
}

func TestMigrationsOfGeneratedColumns(t *testing.T) {
	w := newFollowedWorldOn(t, database.Postgres18)
	w.exec("ALTER TABLE product ADD euros numeric GENERATED ALWAYS AS (cents / 100.0)")
	require.Contains(t, w.follow(1, "install", "--print"), "virtual generated column euros")
	w.mapping = byPrimaryKey
	require.Contains(t, w.follow(0, "install"), "SET EXPRESSION")
	w.spawn().says(1, "msg=following")
	awaitHit(w, w.products, 1, 120)
	publication := w.text("SELECT pubname FROM pg_publication")
	w.exec("ALTER PUBLICATION " + publication + " DROP TABLE product; ALTER TABLE product ALTER euros SET EXPRESSION AS (cents / 10.0); " +
		"UPDATE product SET cents = 5; ALTER PUBLICATION " + publication + " ADD TABLE product")
	awaitHit(w, w.products, 1, 5)

	w.exec("ALTER TABLE product DROP euros")
	w.mapping = followMapping
	w.follow(0, "install")
	w.exec("ALTER TABLE product ADD euros numeric GENERATED ALWAYS AS (cents / 100.0) STORED")
	require.False(t, w.rejects())
}

// The follower's role cannot see the schema, and finds the parent by its published partitions.
func TestNewPartitionWithoutAPrimaryKeyAcceptsWrites(t *testing.T) {
	w := newFollowedWorld(t)
	w.db.SetMaxIdleConns(0)
	w.exec(`DROP TABLE product; CREATE SCHEMA shop; ALTER ROLE postgres SET search_path = shop; CREATE ROLE follower LOGIN REPLICATION;
		CREATE TABLE shop.product (id int, category text, cents int) PARTITION BY RANGE (id); ALTER TABLE shop.product REPLICA IDENTITY FULL;
		CREATE TABLE shop.high PARTITION OF shop.product FOR VALUES FROM (10) TO (20)`)
	require.Contains(t, w.follow(0, "install"), "a new partition is not published")
	f := w.spawn("--postgres", w.dsn+"&user=follower").says(1, "msg=following")
	awaitHit(w, w.products, 1, noRow)
	w.exec("CREATE TABLE low PARTITION OF product FOR VALUES FROM (0) TO (10); INSERT INTO product VALUES (1, 'office', 3)")
	require.False(t, w.rejects())
	f.says(1, "lacks changes of shop.low")
	w.await("no old value", func() bool { cents, _ := w.products.Get(t.Context(), 1); return cents == 3 })
	w.follow(0, "install")
	w.followsAgain()
	w.follow(0, "uninstall")
	require.Equal(t, "0{product}", w.installed())
}

func TestInstallTakesBackAFullThatItNoLongerNeeds(t *testing.T) {
	w := newFollowedWorld(t)
	w.exec("ALTER TABLE brand REPLICA IDENTITY FULL")
	const brands = "[[rule]]\nkey = 'brand:{id}'\nfrom = [{table = 'brand'}]\n"
	for _, step := range []struct{ before, mapping, want string }{
		{"", followMapping + brands, "1{brand,product}"},
		{"", byPrimaryKey + brands, "1{brand}"},
		{"ALTER TABLE product DROP CONSTRAINT product_pkey", byPrimaryKey, "1{brand,product}"},
		{"ALTER TABLE product ADD PRIMARY KEY (id)", byPrimaryKey, "1{brand}"},
		{"", followMapping, "1{brand,product}"},
		{"CREATE PUBLICATION other FOR ALL TABLES", byPrimaryKey, "2{brand,product}"},
		{"DROP PUBLICATION other", "namespace = 'shop/'\n" + brands, "1{brand}"},
	} {
		w.exec(step.before + ";")
		w.mapping = step.mapping
		w.follow(0, "install")
		require.Equal(t, step.want, w.installed(), "%+v", step)
		require.False(t, w.rejects())
	}
}

// A subscriber may depend on the index, as this row filter does.
func TestInstallKeepsTheIndexOfAnIdentity(t *testing.T) {
	w := newFollowedWorld(t)
	w.exec("ALTER TABLE product ALTER brand SET NOT NULL; CREATE UNIQUE INDEX by_brand ON product (brand); ALTER TABLE product REPLICA IDENTITY USING INDEX by_brand")
	if w.version() >= 15 {
		w.exec("CREATE PUBLICATION other FOR TABLE product WHERE (brand = 1) WITH (publish = 'insert, update')")
	}
	w.mapping = byPrimaryKey
	require.Contains(t, w.follow(0, "install"), "REPLICA IDENTITY FULL")
	w.exec("UPDATE product SET cents = 1; DROP PUBLICATION IF EXISTS other")
	require.Contains(t, w.follow(0, "uninstall"), `USING INDEX "by_brand"`)
}

func TestDoctorFindsWhatOtherPublicationsBreak(t *testing.T) {
	w := newFollowedWorld(t)
	if w.version() < 15 {
		t.Skip("row filters and lists of columns came with PostgreSQL 15")
	}
	w.mapping = byPrimaryKey
	w.follow(0, "install")
	for _, step := range []struct{ migration, cause string }{
		{"CREATE PUBLICATION other FOR TABLE product WHERE (cents > 0)", "filters rows"},
		{"ALTER TABLE product DROP CONSTRAINT product_pkey; ALTER PUBLICATION other SET TABLE product (id, cents)", "list of columns"},
	} {
		w.exec(step.migration)
		require.True(t, w.rejects())
		w.exec(w.awaitHarm(step.cause, "--postgres", w.dsn))
		require.False(t, w.rejects())
	}
	w.start()
}

func TestPrintedSQLHasTheGuardOfInstall(t *testing.T) {
	w := newFollowedWorld(t)
	w.mapping = byPrimaryKey
	var sql, notes process.Output
	require.Zero(t, run(t.Context(), w.args("install", "--print"), &sql, &notes))
	w.exec("ALTER TABLE product DROP CONSTRAINT product_pkey") // before the administrator gets to it
	conn, err := w.db.Conn(t.Context())
	require.NoError(t, err)
	defer conn.Close()
	_, err = conn.ExecContext(t.Context(), sql.String())
	require.ErrorContains(t, err, "replica identity")
	require.Equal(t, "0{}", w.installed())

	w.exec("ALTER TABLE product ADD PRIMARY KEY (id)")
	statements := strings.Split(strings.TrimSpace(sql.String()), "\n")
	changes := slices.DeleteFunc(statements[1:len(statements)-1], func(s string) bool { return strings.HasPrefix(s, "DO /* only checks") })
	require.NotEmpty(t, changes)
	require.Contains(t, w.follow(0, "install"), strings.Join(changes, "\n"), "it shows no guard that has passed")
}

func TestInstallWaitsOnlyBrieflyForLocks(t *testing.T) {
	w := newFollowedWorld(t)
	end := w.begin("postgres", "SELECT FROM product")
	require.Contains(t, w.follow(1, "install"), "ACCESS EXCLUSIVE MODE` waits for another transaction")
	require.Equal(t, "0{}", w.installed())
	require.Regexp(t, `statement_timeout = '500ms';\nLOCK TABLE`, w.follow(0, "install", "--print"))
	w.mapping = byPrimaryKey
	w.follow(0, "install") // it takes no lock that a reader has
	end()

	// Nor does doctor wait for a migration.
	defer w.begin("postgres", "LOCK TABLE product")()
	require.Empty(t, w.harms("--postgres", w.dsn))
}
