package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
)

const rulesSchema = `
CREATE EXTENSION citext;
CREATE TYPE state AS ENUM ('new');
CREATE DOMAIN day AS date;
ALTER TABLE brand ADD rate int DEFAULT 1;
CREATE TABLE review (id int PRIMARY KEY, product_id int, stars int);
CREATE TABLE staff (id int PRIMARY KEY, boss int, pay int);
CREATE TABLE account (id bigint PRIMARY KEY, tenant text, login varchar(20), email citext, code char(3), born day, seen timestamptz, active bool,
	state state, token bytea, uid uuid, score numeric);
CREATE TABLE transfer (id int PRIMARY KEY, payer int, payee int, cents int);
CREATE TABLE visit (id int PRIMARY KEY, product_id int) PARTITION BY HASH (id);
CREATE TABLE visit_0 PARTITION OF visit FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE visit_1 PARTITION OF visit FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE later (id int PRIMARY KEY, owner int) PARTITION BY RANGE (id);
CREATE TABLE note (id int PRIMARY KEY, owner int);
CREATE TABLE diary (id int PRIMARY KEY, owner text);
ALTER TABLE note ENABLE ROW LEVEL SECURITY; CREATE POLICY of_staff ON note USING (owner IN (SELECT id FROM staff));
ALTER TABLE diary ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON diary USING (owner = current_user);
CREATE TABLE memo (id int PRIMARY KEY, owner int, body oid);
CREATE FUNCTION is_staff(int) RETURNS bool STABLE LANGUAGE sql AS 'SELECT $1 IN (SELECT id FROM staff)';
CREATE OPERATOR @? (RIGHTARG = int, FUNCTION = is_staff);
ALTER TABLE memo ENABLE ROW LEVEL SECURITY; CREATE POLICY by_operator ON memo USING (@? owner);
CREATE SEQUENCE counter;
CREATE VIEW rated AS SELECT product_id AS id, avg(stars) FROM review GROUP BY 1;
CREATE FUNCTION rate_of(int) RETURNS int STABLE LANGUAGE sql AS 'SELECT rate FROM brand WHERE id = $1';
CREATE FUNCTION brands() RETURNS SETOF brand STABLE LANGUAGE sql AS 'TABLE brand';
CREATE FUNCTION fails() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RAISE $$no$$; END';
INSERT INTO staff VALUES (1, 2, 10), (2, NULL, 20)`

const withBrand = "SELECT cents * rate FROM product p JOIN brand b ON b.id = p.brand WHERE p.id = {id}"

// checkedRule has a pattern for all its notes. Its key gets a prefix.
type checkedRule struct{ key, query, from, notes string }

// exactRules have the from that `follow explain` prints.
var exactRules = []checkedRule{
	{"{uid:uuid}", "SELECT id FROM account WHERE uid = {uid}", `{ table = "account" }`, ""},
	{"{id:int}", "SELECT cents, now(), CURRENT_DATE FROM product WHERE id = {id} AND cents > 0; ", `{ table = "product" }`, ""},
	{"{id:int}", "SELECT * FROM rated WHERE id = {id}", `{ table = "review", id = "product_id" }`, ""},
	{"{id:int}", "SELECT * FROM product p LEFT JOIN review r ON r.product_id = p.id WHERE p.id = {id}", `{ table = "product" }, { table = "review", id = "product_id" }`, ""},
	{"{id:int}", "SELECT (SELECT count(*) FROM visit WHERE product_id = p.id) FROM product p WHERE id = {id}", `{ table = "product" }, { table = "visit", id = "product_id" }`, ""},
	{"{id:int}", "SELECT * FROM product p WHERE id = {id} AND NOT EXISTS (SELECT FROM review WHERE product_id = p.id)", `{ table = "product" }, { table = "review", id = "product_id" }`, ""},
	{"{id:int}", "SELECT sum(cents) FROM transfer WHERE cents > 0 AND (payer = {id} OR payee = {id})", `{ table = "transfer", id = "payee" }, { table = "transfer", id = "payer" }`, ""},
	{"{id:int}", "SELECT s.pay FROM staff b JOIN staff s ON s.boss = b.id WHERE b.id = {id}", `{ table = "staff" }, { table = "staff", id = "boss" }`, ""},
	{"{id:int}", withBrand, `{ table = "brand", flush = true }, { table = "product" }`, ""},
	{"{id:int}", "SELECT * FROM diary WHERE id = {id}", `{ table = "diary" }`, ""},
	{"{tenant},{id:int}", "SELECT * FROM account WHERE tenant = {tenant} AND id = {id}", `{ table = "account" }`, ""},
	{"{brand},{category}", "SELECT * FROM product WHERE brand::text = {brand} AND category = {category}", `{ table = "product" }`, ""},
	{"{login},{email},{code},{born},{seen},{active},{state},{token:hex},{uid}", "SELECT id FROM account WHERE (login, email, code, born, seen, active, state, token, uid) = " +
		"({login}, {email}, {code}, {born}, {seen}, {active}, {state}, {token}, {uid})", `{ table = "account" }`, ""},
	{"all", "SELECT * FROM product, brand", `{ table = "brand" }, { table = "product" }`, ""},
}

var otherRules = []checkedRule{
	{"{name},{n:int}", "SELECT id FROM product WHERE category ILIKE {name} OFFSET {n}", `{ table = "product", tag = "{category}" }`, ""},
	{"{id:int}", "SELECT cents FROM product WHERE id = {id}", `{ table = "product" }, { table = "staff" }`, ""},
	{"{id:int}", "SELECT count(*) FROM review WHERE product_id = {id}", `{ table = "review" }`, `each change of review flushes.*write \{ table = "review", id = "product_id" \} instead`},
	{"{id:int}", "SELECT count(*) FROM visit WHERE product_id = {id}", `{ table = "visit" }`, `each change of visit flushes.*write \{ table = "visit", id = "product_id" \} instead`},
	{"{id:int}", withBrand, `{ table = "product" }, { table = "brand" }`, `each change of brand flushes.*equals \{id\}: write flush = true.*`},
	{"{id:int}", "SELECT b.pay FROM staff s JOIN staff b ON b.id = s.boss WHERE s.id = {id}", `{ table = "staff" }`, `each change of staff flushes.*`},
	{"{id:int}", "SELECT sum(cents) FROM transfer WHERE {id} IN (payer, payee)", `{ table = "transfer", id = "payer" }`, `.*id = "payee" \}, \{.*id = "payer" \} instead`},
	{"{id:int}", "SELECT sum(cents) FROM transfer WHERE payer = {id} OR cents > 100", `{ table = "transfer", id = "payer" }`, `each change of transfer flushes.*`},
	{"{login}", "SELECT id FROM account WHERE lower(login) = {login}", `{ table = "account" }`, `each change of account flushes.*`},
	{"{login}", "SELECT id FROM account WHERE login ILIKE {login}", `{ table = "account" }`, `each change of account flushes.*`},
	{"{login}", "SELECT id FROM account WHERE login = {login}::citext::text::name", `{ table = "account" }`, `each change of account flushes.*`},
	{"{seen}", "SELECT id FROM account WHERE seen::date = {seen}", `{ table = "account" }`, `each change of account flushes.*`},
	{"{id:int}", "SELECT id FROM account WHERE id >= {id} LIMIT 10", `{ table = "account" }`, `each change of account flushes.*`},
	{"{id:int}", "SELECT id FROM account WHERE score = {id}", `{ table = "account" }`, `each change of account flushes.*write flush = true.*`},
	{"{tenant},{id:int}", "SELECT * FROM account WHERE id = {id}", `{ table = "account" }`, `each change of account flushes.*equals \{tenant\}.*`},
	{"{id:int}", "SELECT * FROM product WHERE id = $2 AND cents = {id}", `{ table = "product" }`, `each change of product flushes.*`},
	{"{id:int}", "SELECT count(*) FROM later WHERE owner = {id}", `{ table = "later" }`, `each change of later flushes.*no partition yet.*`},
	{"{id:int}", "SELECT fails() FROM product WHERE id = {id}", `{ table = "product" }`, `each change of product flushes.*cannot be checked.*\nthe query uses the function fails.*`},
	{"{id:int}", "SELECT cents * rate_of(brand) FROM product WHERE id = {id}", `{ table = "product" }`, `the query uses the function rate_of, whose tables.*`},
	{"{id:int}", "SELECT rate FROM product p JOIN brands() b ON b.id = brand WHERE p.id = {id}", `{ table = "product" }, { table = "brand" }`,
		`the query uses the function brands.*\neach change of brand flushes.*`},
	{"{id:int}", "SELECT * FROM note WHERE id = {id}", `{ table = "note" }`, `the query uses the policy of_staff on note, whose tables.*`},
	{"{id:int}", "SELECT lo_get(body) FROM memo WHERE id = {id}", `{ table = "memo" }`, `the query uses the function lo_get and the policy by_operator on memo, whose tables.*`},
	{"{id:int}", "SELECT last_value FROM product, counter WHERE id = {id}", `{ table = "product" }`, `the query reads the sequence public.counter.*`},
}

func TestFollowChecksRules(t *testing.T) {
	t.Parallel()
	checkedRules := slices.Concat(exactRules, otherRules)
	for name, kind := range map[string]*database.Kind{"installed": database.Postgres, "18": database.Postgres18} {
		t.Run(name, func(t *testing.T) {
			w := newFollowedWorldOn(t, kind)
			w.exec(rulesSchema)
			w.mapping = ""
			for i, r := range checkedRules {
				w.mapping += fmt.Sprintf("[[rule]]\nkey = \"r%d:%s\"\nquery = %q\nfrom = [%s]\n", i, r.key, r.query, r.from)
			}
			notesOf := func(out string, rule int) (all []string) {
				for _, m := range regexp.MustCompile(fmt.Sprintf(`(?m)^note: r%d:\S* (.*)$`, rule)).FindAllStringSubmatch(out, -1) {
					if !strings.Contains(m[1], "the program must name its values") {
						all = append(all, m[1])
					}
				}
				return all
			}
			out, explained := w.follow(0, "install"), w.follow(0, "explain")
			for i, r := range checkedRules {
				assert.Regexp(t, "^"+r.notes+"$", strings.Join(notesOf(out, i), "\n"), r.query)
				if i < len(exactRules) {
					assert.Regexp(t, fmt.Sprintf(`# r%d:.*\n(# brand flushes.*\n)?from = \[(%s)\]\n`, i, inAnyOrder(r.from)), explained)
				}
			}
			assert.NotContains(t, w.follow(0, "install", "--print"), "COMMENT", "a repeated installation changes nothing")

			w.mapping = strings.ReplaceAll(w.mapping, "[[rule]]\n", "[[rule]]\ntrust = true\n")
			out = w.follow(0, "install")
			for i, r := range checkedRules {
				assert.Empty(t, notesOf(out, i), r.query)
			}
			assert.NotContains(t, w.text("SELECT obj_description(oid, 'pg_publication') FROM pg_publication"), "flush")
		})
	}
}

// inAnyOrder returns a pattern for one or two entries.
func inAnyOrder(from string) string {
	first, second, two := strings.Cut(from, "}, ")
	if !two {
		return regexp.QuoteMeta(from)
	}
	return regexp.QuoteMeta(from) + "|" + regexp.QuoteMeta(second+", "+first+"}")
}

// An entry that is not exact leaves no stale value, also with a follower that was started before the installation.
func TestFollowFlushesForAnInexactEntry(t *testing.T) {
	w := newFollowedWorld(t)
	w.exec(rulesSchema)
	const count = "SELECT count(*) FROM review WHERE product_id = {id}"
	rules := func(trust bool) string {
		return fmt.Sprintf(`namespace = "shop/"
			rule = [{ key = "label:{id:int}", query = %q, from = [{ table = "product" }, { table = "brand" }], trust = %[3]t },
				{ key = "reviews:{id:int}", query = %[2]q, from = [{ table = "review" }], trust = %[3]t }]`, withBrand, count, trust)
	}
	labels := cacheOf[int](w, "label", strings.Replace(withBrand, "{id}", "$1", 1))
	reviews := cacheOf[int](w, "reviews", strings.Replace(count, "{id}", "$1", 1))
	w.mapping = rules(true)
	f := w.start()
	awaitHit(w, reviews, 1, 0)
	w.exec("INSERT INTO review VALUES (100, 1)")
	w.settle()
	awaitHit(w, reviews, 1, 0) // as it is written

	w.mapping = rules(false)
	w.follow(0, "install")
	f.says(2, "msg=following")
	awaitHit(w, reviews, 1, 1)
	awaitHit(w, labels, 1, 120)
	awaitHit(w, labels, 2, 200)
	w.exec("INSERT INTO review VALUES (101, 1); UPDATE product SET brand = 2 WHERE id = 1")
	awaitHit(w, reviews, 1, 2)
	require.Equal(t, "HD", ask(t, w.node, "mg shop/label:2"), "an exact entry still names its keys")
	awaitHit(w, labels, 1, 120)
	w.exec("UPDATE brand SET rate = 2 WHERE id = 2")
	awaitHit(w, labels, 1, 240)
}

func TestFollowExplainsRules(t *testing.T) {
	w := newFollowedWorld(t)
	w.exec(rulesSchema)
	w.mapping = `rule = [{ key = "reviews:{id:int}", query = "SELECT count(*) FROM review WHERE product_id = {id}" }]`
	const from = `from = [{ table = "review", id = "product_id" }]` + "\n"
	require.Equal(t, "# reviews:{id:int}\n"+from, w.follow(0, "explain"))
	require.Contains(t, w.follow(2, "install"), "leasectl follow explain MAPPING")
	require.JSONEq(t, `{"rules": [{"key": "reviews:{id:int}", "from": ["{ table = \"review\", id = \"product_id\" }"]}]}`, w.follow(0, "explain", "-o", "json"))

	w.mapping = followMapping
	require.Contains(t, w.follow(0, "explain", "SELECT rate_of(stars) FROM review WHERE product_id = {id}"), "# add the tables that the function rate_of reads, with flush = true\n"+from)
	require.Contains(t, w.follow(1, "explain", "SELECT none FROM review WHERE product_id = {id}"), `"none" does not exist`)

	w.mapping += fmt.Sprintf("[[rule]]\nkey = 'label:{id:int}'\nquery = %q\nfrom = [{ table = 'brand', flush = true }]\n", withBrand)
	require.Contains(t, w.follow(1, "install"), `reads product, whose changes would be missed: add { table = "product" } to from`)
	w.mapping += "ignore = true"
	require.Contains(t, w.follow(0, "install"), "note: label:{id:int}: the query reads product")
	w.mapping = strings.Replace(w.mapping, withBrand, "-- name: Label :one\\n"+withBrand, 1)
	require.Contains(t, w.follow(0, "install"), "note: label:{id:int}: from is not compared with the query")
}

// PostgreSQL 15.5 and 16.1 send NULL as the old value of such a column.
func TestFollowColumnWithADefault(t *testing.T) {
	w := newFollowedWorld(t)
	w.exec("ALTER TABLE product DROP category; ALTER TABLE product ADD category text DEFAULT 'all'")
	w.start()
	awaitHit(w, w.lists, "all", 320)
	w.exec("DELETE FROM product WHERE id = 1")
	awaitHit(w, w.lists, "all", 200)
}
