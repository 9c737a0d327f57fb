package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
)

// installed returns the number of publications, and the tables with REPLICA IDENTITY FULL.
func (w *followedWorld) installed() string {
	return w.text("SELECT concat((SELECT count(*) FROM pg_publication), ARRAY(SELECT relname FROM pg_class WHERE relreplident = 'f' ORDER BY 1))")
}

func TestFollowInstallAndUninstall(t *testing.T) {
	w := newFollowedWorld(t)
	w.exec(`CREATE SCHEMA "A b"; CREATE TABLE "A b"."It's $$" (id uuid NOT NULL UNIQUE, "ownerId" int, twice int GENERATED ALWAYS AS (2) STORED);
		ALTER TABLE "A b"."It's $$" REPLICA IDENTITY USING INDEX "It's $$_id_key"`)
	require.Contains(t, w.follow(0, "install", "--print"), "CREATE PUBLICATION")
	require.Equal(t, "0{}", w.installed())
	w.follow(0, "install")
	require.Equal(t, "1{product}", w.installed())
	require.Contains(t, w.follow(0, "install", "--print"), "no change")

	w.mapping += `[[rule]]
		key = "owner:{id}"
		from = [{ table = "brand" }, { table = "A b.It's $$", id = "ownerId" }]`
	require.Contains(t, w.follow(1, "run"), "follow install")
	w.follow(0, "install")
	require.Equal(t, `1{"It's $$",product}`, w.installed())

	w.exec("CREATE PUBLICATION other FOR TABLE product")
	out := w.follow(0, "uninstall")
	require.Contains(t, out, "USING INDEX")
	require.Contains(t, out, "another publication")
	require.Equal(t, "1{product}", w.installed())
	w.follow(0, "uninstall")
}

func TestFollowRefusals(t *testing.T) {
	w := newFollowedWorld(t)
	w.exec(`CREATE TABLE heap (id int); CREATE UNLOGGED TABLE fast (id int PRIMARY KEY); CREATE VIEW branded AS SELECT * FROM brand;
		CREATE TABLE flag (id numeric PRIMARY KEY); CREATE TABLE late (id int PRIMARY KEY DEFERRABLE);
		CREATE ROLE shop LOGIN; ALTER TABLE product OWNER TO shop`)
	refused := func(verb, cure string, flags ...string) {
		t.Helper()
		before := w.installed()
		out := w.follow(1, verb, flags...)
		require.Contains(t, out, cure)
		require.Equal(t, 1, strings.Count(out, "\n"), out)
		require.Equal(t, before, w.installed())
	}
	for rest, cure := range map[string]string{
		`"none"}]`:               "does not exist",
		`"heap"}]`:               "add a primary key",
		`"late"}]`:               "add a primary key",
		`"fast"}]`:               "SET LOGGED",
		`"branded"}]`:            "is a view",
		`"flag"}]`:               "is numeric",
		`"brand", id = "code"}]`: "no column code",
		`"product"}]` + "\n" + `query = "SELECT 1 FROM product p, branded WHERE p.id = {id}"`: "reads brand",
		`"product"}]` + "\n" + `query = "SELECT none FROM product WHERE id = {id}"`:           "the query fails",
	} {
		w.mapping = followMapping + "[[rule]]\nkey = 'k:{id}'\nfrom = [{table = " + rest
		refused("install", cure)
	}
	w.mapping = followMapping
	own := w.dsn
	if _, err := w.db.Exec("CREATE PUBLICATION narrow FOR TABLE product (id, cents)"); err == nil { // since PostgreSQL 15
		refused("install", "would reject writes")
		refused("install", "would reject writes", "--print")
		w.exec("DROP PUBLICATION narrow")
	}
	w.dsn = own + "&user=shop"
	refused("install", "CREATE on the database")
	w.exec("GRANT CREATE ON DATABASE postgres TO shop")
	w.follow(0, "install")
	refused("run", `ALTER ROLE "shop" REPLICATION`)
	w.dsn = own
	refused("run", "--token-file", "--token-file=absent")
	refused("run", "cannot use TLS", "--tls-ca=absent")
	refused("run", "has no TLS", "--postgres=postgres://postgres@"+w.server.Addr()+"?sslmode=require")

	others := map[string]string{
		own + "&user=nobody":                                       "rejects the login",
		database.Postgres.New(t).DSN(""):                           "wal_level = logical",
		database.Replicated.New(t).DSN(database.LaggingReplica(t)): "standby",
	}
	if pool := database.PgBouncer(t, w.server.Addr()); pool != nil {
		others[strings.Replace(own, w.server.Addr(), pool.Addr, 1)] = "pooler"
	}
	for dsn, cure := range others {
		w.dsn = dsn
		refused("install", cure)
		refused("run", cure)
	}
}
