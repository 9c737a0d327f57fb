package sqlcache_test

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/lib/pq"
)

// shopSchema has no foreign keys, so that random writes also leave rows without a parent.
const shopSchema = `
CREATE EXTENSION citext;
DO $$BEGIN CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
	EXCEPTION WHEN feature_not_supported THEN CREATE COLLATION ci FROM "C"; END$$;
CREATE DOMAIN code AS int;
CREATE DOMAIN initial AS varchar(1);
CREATE TABLE brand (id int PRIMARY KEY, n int, name text);
CREATE TABLE product (id bigint PRIMARY KEY, n int, brand_id code, sku varchar(20), slug text, price numeric);
CREATE TABLE customer (id int PRIMARY KEY, n int, uid uuid, email citext);
CREATE TABLE member (id int PRIMARY KEY, n int, nick text COLLATE ci);
CREATE TABLE orders (id bigint PRIMARY KEY, n int, customer_id int, state text);
CREATE TABLE item (order_id bigint, product_id bigint, n int, PRIMARY KEY (order_id, product_id));
CREATE TYPE "Stage" AS ENUM ('a', 'A', 'é,"{\', '');
CREATE TABLE ticket (id int PRIMARY KEY, n int, brand_id int, stage "Stage", digest bytea);
CREATE INDEX ON ticket (brand_id, stage) WHERE n > 0;
CREATE TABLE stock (id int PRIMARY KEY, n int, depot_id int);
CREATE TABLE "Review" (id int PRIMARY KEY, n int, "productId" smallint);
CREATE TABLE event (id int PRIMARY KEY, n int, product_id bigint) PARTITION BY RANGE (id);
CREATE TABLE event_low PARTITION OF event FOR VALUES FROM (MINVALUE) TO (2);
CREATE TABLE event_high (product_id bigint, n int, id int NOT NULL);
ALTER TABLE event ATTACH PARTITION event_high FOR VALUES FROM (2) TO (MAXVALUE);
CREATE INDEX ON product (brand_id); CREATE INDEX ON product (sku); CREATE INDEX ON product (slug); CREATE INDEX ON product (price);
CREATE INDEX ON customer (uid); CREATE INDEX ON customer (email); CREATE INDEX ON member (nick);
CREATE INDEX ON orders (customer_id); CREATE INDEX ON orders (state); CREATE INDEX ON item (product_id);
CREATE INDEX ON stock (depot_id); CREATE INDEX ON "Review" ("productId") WHERE n > 0; CREATE INDEX ON event (product_id);
CREATE VIEW card AS SELECT p.id, p.n, b.name FROM product p LEFT JOIN brand b ON b.id = p.brand_id;
CREATE VIEW swapped AS SELECT * FROM orders o(n, id);
ALTER TABLE event RENAME n TO swap; ALTER TABLE event RENAME id TO n; ALTER TABLE event RENAME swap TO id;
CREATE VIEW swapped_events AS SELECT id AS a, n AS b FROM event;
ALTER TABLE event RENAME n TO swap; ALTER TABLE event RENAME id TO n; ALTER TABLE event RENAME swap TO id;
CREATE VIEW ranked AS SELECT id, rank() OVER (ORDER BY n, id) FROM product`

const shopMapping = `tables = ["public.*"]
by_index = ["product", "customer", "member", "orders", "Review", "ev*", "ticket"]`

// few is the number of values of each column.
const few = 4

var (
	words = [few]string{"a", "A", `é,"{\`, ""}
	uuids = [few]string{"a0000000-0000-0000-0000-000000000000", "b0000000-0000-0000-0000-000000000001", "c0000000-0000-0000-0000-000000000002", "d0000000-0000-0000-0000-000000000003"}
)

// shopColumns has those of each table, with the key first.
var shopColumns = [][]string{
	{"brand", "id", "n", "name"}, {"product", "id", "n", "brand_id", "sku", "slug", "price"}, {"customer", "id", "n", "uid", "email"},
	{"member", "id", "n", "nick"}, {"orders", "id", "n", "customer_id", "state"}, {"item", "order_id", "product_id", "n"},
	{"stock", "id", "n", "depot_id"}, {`"Review"`, "id", "n", `"productId"`}, {"event", "id", "n", "product_id"},
	{"ticket", "id", "n", "brand_id", "stage", "digest"},
}

func shopValue(column string, i int) string {
	switch column {
	case "name", "sku", "slug", "email", "nick", "state", "stage":
		return "'" + words[i] + "'"
	case "digest":
		return fmt.Sprintf(`'\x%x'`, words[i])
	case "uid":
		return "'" + uuids[i] + "'"
	}
	return fmt.Sprint(i)
}

// shopWrite changes one row, or a few of item. It fails if it repeats a key.
func shopWrite(rng *rand.Rand, table []string, insert bool) string {
	name, columns, id := table[0], table[1:], rng.IntN(few)
	var values, sets []string
	for i, column := range columns {
		value := shopValue(column, rng.IntN(few))
		if i > 1 && rng.IntN(10) == 0 {
			value = "NULL"
		}
		if values = append(values, value); i == 0 && rng.IntN(6) == 0 || i == 1 || i > 1 && rng.IntN(2) == 0 {
			sets = append(sets, column+" = "+value)
		}
	}
	switch kind := rng.IntN(8); {
	case insert || kind < 2:
		return fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s)", name, strings.Join(columns, ", "), strings.Join(values, ", "))
	case kind == 2:
		return fmt.Sprintf("DELETE FROM %s WHERE %s = %d", name, columns[0], id)
	}
	return fmt.Sprintf("UPDATE %s SET %s WHERE %s = %d", name, strings.Join(sets, ", "), columns[0], id)
}

// arguments makes those of a statement from a number below few.
type arguments func(i int) []any

var (
	none   arguments = func(int) []any { return nil }
	id     arguments = func(i int) []any { return []any{i} }
	twoIDs arguments = func(i int) []any { return []any{int64(i), int32((i + 1) % few)} }
	word   arguments = func(i int) []any { return []any{words[i]} }
	twoOf            = func(i int) []string { return []string{words[i], words[(i+2)%few]} }
)

func one(arg func(i int) any) arguments { return func(i int) []any { return []any{arg(i)} } }

// backwards is an id whose Value is not what it seems.
type backwards int

func (b backwards) Value() (driver.Value, error) { return int64(few - 1 - b), nil }

// shopStatement has the tables that it depends on. One that depends only on some rows has their columns behind it.
type shopStatement struct {
	dependsOn string // empty if that differs between the versions
	args      arguments
	text      string
}

var shopStatements = []shopStatement{
	// Lookups and lists.
	{"product(id)", id, "/* name: Get :one */ SELECT * FROM product WHERE id = $1 LIMIT 1;"},
	{"product(sku)", word, "SELECT id, n FROM product WHERE sku = $1"},
	{"product(slug)", word, "SELECT id, n FROM product WHERE $1 = slug AND n > 0 ORDER BY slug COLLATE \"C\""},
	{"product(brand_id)", twoIDs, "SELECT id FROM product WHERE brand_id = $1 AND id >= $2 ORDER BY id LIMIT 2"},
	{"customer(uid)", one(func(i int) any { return uuids[i] }), "SELECT id, n FROM customer WHERE uid = $1"},
	{"item(order_id)", twoIDs, "SELECT * FROM item WHERE order_id IN ($1, $2)"},
	{"item(product_id)", id, "SELECT count(*), max(order_id) FROM item WHERE product_id = $1"},
	{"product(id)", one(func(i int) any { return []int64{int64(i), 7} }), "SELECT id, n FROM product WHERE id = ANY($1)"},
	{"product(sku)", one(func(i int) any { return twoOf(i) }), "SELECT id, n FROM product WHERE sku = ANY($1::varchar[])"},
	{"product(sku)", func(i int) []any { return []any{twoOf(i)[0], twoOf(i)[1]} }, "SELECT id, n FROM product WHERE sku IN ($1, $2)"},
	{"product(id)", id, "SELECT id, n FROM product WHERE id IN ($1::int, 3)"},
	{"product(id)", none, "SELECT id, n FROM product WHERE id IN (1, 2, NULL, -1)"},
	{"orders(state)", none, "SELECT sum(n) FROM orders WHERE state = 'a'"},
	{"Review(productId)", id, `SELECT avg(n) FROM "Review" WHERE "productId" = $1`},
	{"event(id)", id, "SELECT n FROM event WHERE id = $1"},
	{"event(product_id)", id, "SELECT id, n FROM event WHERE product_id = $1"},
	{"event(id,id)", twoIDs, "SELECT n FROM event WHERE id = $1 UNION ALL SELECT n FROM event_low WHERE id = $2 UNION ALL SELECT n FROM event_high WHERE id = $2"},

	{"product(n)", id, "SELECT id FROM product WHERE n = $1"},
	{"ticket(stage)", word, "SELECT id, n FROM ticket WHERE stage = $1"},
	{"ticket(stage)", none, "SELECT id, n FROM ticket WHERE stage IN ('a', 'A')"},
	{"ticket(digest)", one(func(i int) any { return []byte(words[i]) }), "SELECT id, n FROM ticket WHERE digest = $1"},
	{"ticket(digest)", none, "SELECT id, n FROM ticket WHERE digest = 'a'"},

	// Alternatives and optional arguments.
	{"product(id,brand_id)", twoIDs, "SELECT id, n FROM product WHERE id = $1 OR brand_id = $2"},
	{"product(id,brand_id)", twoIDs, "SELECT id, n FROM product WHERE CASE WHEN $1 > 0 THEN id = $1 ELSE brand_id = $2 END"},
	{"orders(customer_id)", one(func(i int) any { return sql.NullInt64{Int64: int64(i), Valid: i > 0} }),
		"SELECT id, n FROM orders WHERE $1::int IS NULL OR customer_id = $1"},
	{"orders(id)", twoIDs, "SELECT id, n FROM orders WHERE ($1 = 0 OR id = $1) AND (customer_id = $2 OR $2 = 0)"},
	{"orders(id)", one(func(i int) any { return []int64{1, 2, 3}[:i] }), "SELECT id, n FROM orders WHERE cardinality($1::int8[]) = 0 OR id = ANY ($1)"},
	{"brand(id) product(slug)", word, "SELECT id, (SELECT n FROM brand WHERE id = brand_id) FROM product WHERE CASE WHEN $1 <> '' THEN slug = $1 ELSE true END"},

	// Arguments that only the driver and the server can spell.
	{"product(id)", one(func(i int) any { return fmt.Sprint("00", i) }), "SELECT n FROM product WHERE id = $1"},
	{"product(id)", one(func(i int) any { return backwards(i) }), "SELECT n, sku FROM product WHERE id = $1"},
	{"orders(customer_id)", one(func(i int) any { return sql.NullInt64{Int64: int64(i), Valid: i > 0} }), "SELECT id, n FROM orders WHERE customer_id = $1"},
	{"customer(uid)", one(func(i int) any { return strings.ToUpper(uuids[i]) }), "SELECT id, n FROM customer WHERE uid = $1"},
	{"product(slug)", one(func(i int) any { return pq.Array(twoOf(i)) }), "SELECT id, n FROM product WHERE slug = ANY($1)"},
	{"product(slug)", one(func(int) any { return "{a,A}" }), "SELECT id, n FROM product WHERE slug = ANY($1)"},
	{"product(id)", one(func(i int) any { return append(make([]int, 200), i) }), "SELECT sum(n) FROM product WHERE id = ANY($1)"},

	// Joins.
	{"brand(none) product(id)", id, "SELECT p.n FROM product p LEFT JOIN brand b ON b.id = p.brand_id WHERE p.id = $1"},
	{"stock(id) ticket(brand_id)", id, "SELECT (SELECT n FROM stock WHERE id = t.n) FROM ticket t WHERE brand_id = $1 AND stage = 'a' AND n > 0"},
	{"ticket(id,digest)", id, "SELECT b.id, b.n FROM ticket a JOIN ticket b USING (digest) WHERE a.id = $1"},
	{"brand(id) product(id)", id, "SELECT * FROM card WHERE id = $1"},
	{"brand(id) product(slug)", word, "SELECT p.id, b.n FROM product p JOIN brand b ON b.id = p.brand_id WHERE p.slug = $1"},
	{"customer(id) orders(id)", id, `SELECT o.n, "C".n FROM orders o LEFT JOIN customer "C" ON o.customer_id = "C".id WHERE o.id = $1`},
	{"item(order_id) orders(id)", twoIDs, "SELECT o.n, i.* FROM orders o JOIN item i ON i.order_id = o.id WHERE o.id IN ($1, $2)"},
	{"item(order_id) orders(customer_id) product(id)", id,
		"SELECT o.id, i.n, p.n FROM orders o JOIN item i ON i.order_id = o.id JOIN product p ON p.id = i.product_id WHERE o.customer_id = $1"},
	{"item(order_id) orders(customer_id)", id,
		"SELECT o.id, (SELECT json_agg(i.n ORDER BY i.product_id) FROM item i WHERE i.order_id = o.id)::text FROM orders o WHERE o.customer_id = $1"},
	{"event(product_id) product(brand_id)", id,
		"SELECT p.id, e.n FROM product p LEFT JOIN LATERAL (SELECT n FROM event WHERE product_id = p.id ORDER BY id LIMIT 1) e ON true WHERE p.brand_id = $1"},
	{"product(brand_id) stock(id)", id, "SELECT id FROM product p WHERE brand_id = $1 AND NOT EXISTS (SELECT FROM stock s WHERE s.id = p.id)"},
	{"orders(id) product(slug)", id, "SELECT p.id, p.n FROM orders o JOIN product p ON p.slug = o.state WHERE o.id = $1"},
	{"product(id,id)", id, "SELECT b.n FROM product a JOIN product b ON b.id = a.n WHERE a.id = $1"},
	{"item(order_id) orders(state)", id, "SELECT product_id FROM item WHERE order_id = $1 EXCEPT SELECT n FROM orders WHERE state = 'A'"},

	// These look like lookups, and are none.
	{"stock", id, "SELECT id FROM stock WHERE depot_id = $1"},
	{"product", twoIDs, "SELECT id, n FROM product WHERE id = $1 OR brand_id > $2"},
	{"product", twoIDs, "SELECT id, n FROM product WHERE $1 = 0 OR id = $2"},
	{"product", id, "SELECT id, n FROM product WHERE $1 = 1 OR id = $1"},
	{"product", id, "SELECT id, n FROM product WHERE CASE WHEN $1 > 0 THEN true ELSE id = $1 END"},
	{"product", id, "SELECT id, n FROM product WHERE NOT (id = $1)"},
	{"product", id, "SELECT id, n FROM product WHERE id = $1 + 1"},
	{"product", one(func(int) any { return nil }), "SELECT id FROM product WHERE brand_id IS NOT DISTINCT FROM $1"},
	{"product", id, "SELECT id, n FROM product p WHERE slug <> ') AND (p.id = $1) AND (' AND n <> $1"},
	{"product", id, "SELECT id, n FROM product WHERE CASE WHEN n > 0 AND id = $1 THEN false ELSE true END"},
	{"product", id, "SELECT rank FROM ranked WHERE id = $1"},
	{"product", id, "SELECT id FROM (SELECT * FROM product ORDER BY n, id LIMIT 2) s WHERE id = $1"},
	{"product", one(func(i int) any { return words[i] + "  " }), "SELECT id, n FROM product WHERE slug = $1::text::bpchar::text"},
	{"product", one(func(i int) any { return words[i] + "  " }), "SELECT id, n FROM product WHERE sku = $1::bpchar"},
	{"product", one(func(i int) any { return words[i] + "x" }), "SELECT id, n FROM product WHERE slug = $1::text::varchar(1)"},
	{"product", one(func(int) any { return "{a,A}" }), "SELECT id, n FROM product WHERE slug = ANY($1::text::text[])"},
	{"product", one(func(i int) any { return fmt.Sprint(i, ".0") }), "SELECT id, n FROM product WHERE price = $1"},
	{"product", one(func(i int) any { return fmt.Sprint("0", i) }), "SELECT id, n FROM product WHERE id = $1::text::int"},
	{"product", one(func(i int) any { return words[i] + "x" }), "SELECT id, n FROM product WHERE slug = $1::text::initial"},
	{"product", one(func(i int) any { return words[i] + " " }), "SELECT id, n FROM product WHERE slug = CASE WHEN true THEN $1::varchar ELSE ''::bpchar END"},
	{"event", id, "SELECT b FROM swapped_events WHERE a = $1"},
	{"customer", word, "SELECT id, n FROM customer WHERE email = $1"},
	{"", word, "SELECT id, n FROM member WHERE nick = $1"},
	{"", word, "SELECT id, n FROM product WHERE slug = $1 COLLATE ci"},
	{"", id, "SELECT p.id, p.n FROM member m JOIN product p ON p.slug = m.nick WHERE m.id = $1"},
	{"orders", id, "SELECT * FROM orders o(n, id) WHERE id = $1"},
	{"orders", id, "SELECT * FROM swapped WHERE id = $1"},
	{"brand(id) product", id, "SELECT p.n, b.n FROM product p LEFT JOIN brand b ON b.id = p.brand_id AND b.id = $1"},
	{"brand stock", id, "SELECT b.n, s.n FROM brand b FULL JOIN stock s ON s.id = b.id AND s.id = $1"},
	{"brand orders(id) stock(id)", id, "SELECT (SELECT n FROM orders WHERE id = $1), n FROM brand WHERE id = (SELECT n FROM stock WHERE id = 1)"},
	{"brand event(id)", id, "SELECT b.n FROM event e JOIN brand b ON b.id = e.n WHERE e.id = $1"},
	{"brand product(id) stock(id)", id,
		"SELECT b.n FROM (SELECT n FROM product WHERE id = $1::int UNION ALL SELECT n FROM stock WHERE id = $1 OFFSET 0) u, LATERAL (SELECT n FROM brand WHERE id = u.n OFFSET 0) b"},
	{"brand stock(id)", id,
		"SELECT b.n FROM (SELECT $1::int AS n UNION ALL SELECT n FROM stock WHERE id = $1) u, LATERAL (SELECT n FROM brand WHERE id = u.n OFFSET 0) b"},
	{"orders", id, "WITH RECURSIVE up AS (SELECT id, n FROM orders WHERE id = $1 UNION SELECT o.id, o.n FROM orders o JOIN up ON o.id = up.n) TABLE up"},
}

// joins makes random statements, whose subqueries all have the columns a, b and c.
type joins struct {
	*rand.Rand
	aliases int
}

func (j *joins) any(texts ...string) string { return texts[j.IntN(len(texts))] }

func (j *joins) alias() string {
	j.aliases++
	return fmt.Sprint("t", j.aliases)
}

func (j *joins) statement() shopStatement {
	return shopStatement{"", twoIDs, fmt.Sprintf("SELECT * FROM (%s) top WHERE %s = $1::int AND $2::int >= 0", j.query(1+j.IntN(3), ""), j.any("a", "a", "b"))}
}

// query may refer to the subquery outer.
func (j *joins) query(depth int, outer string) string {
	t, u := j.alias(), j.alias()
	if depth == 0 {
		return fmt.Sprintf("SELECT * FROM (SELECT %s) %s WHERE %s", j.any("id a, brand_id::int b, n c FROM product", "id a, customer_id b, n c FROM orders",
			"order_id a, product_id b, n c FROM item", "id a, product_id b, n c FROM event", "id a, depot_id b, n c FROM stock", "id a, n b, n c FROM brand"), t, j.condition(t, outer))
	}
	sub := func(outer string) string { return j.query(j.IntN(depth), outer) }
	column := func(of string) string { return of + "." + j.any("a", "b", "c") }
	from := "(" + sub(outer) + ") " + t
	switch j.IntN(14) {
	case 0:
		return "SELECT * FROM " + from + " ORDER BY c, b, a LIMIT 2"
	case 1:
		return "SELECT a, min(b) b, count(*) c FROM " + from + " GROUP BY " + j.any("a", "ROLLUP (a)")
	case 2:
		return "SELECT a, b, rank() OVER (" + j.any("", "PARTITION BY a") + " ORDER BY c) c FROM " + from
	case 3:
		return "SELECT DISTINCT ON (b) * FROM " + from + " ORDER BY b, c, a"
	case 4, 5:
		return fmt.Sprintf("(SELECT * FROM %s) %s (%s)", from, j.any("UNION ALL", "UNION ALL", "UNION", "EXCEPT", "INTERSECT"), sub(outer))
	case 6:
		return fmt.Sprintf("SELECT * FROM %s WHERE %s EXISTS (SELECT FROM (%s) %s WHERE %[4]s.a = %s)", from, j.any("", "NOT", "c = 1 OR"), sub(t), u, column(t))
	case 7:
		return fmt.Sprintf("SELECT a, b, (SELECT max(c) FROM (%s) %s WHERE %[2]s.a = %s) c FROM %s", sub(t), u, column(t), from)
	case 8:
		return fmt.Sprintf("SELECT %s.a, %s b, %s c FROM %s LEFT JOIN LATERAL (SELECT * FROM (%s) s WHERE a = %s OFFSET 0) %s ON true", t, column(u), column(u), from, sub(t), column(t), u)
	case 9:
		return fmt.Sprintf("WITH %s AS MATERIALIZED (%s) SELECT * FROM %s WHERE b %s (SELECT b FROM %[1]s)", u, sub(outer), from, j.any("IN", "NOT IN"))
	}
	kind, more := j.any("JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"), "true"
	if kind != "FULL JOIN" {
		more = j.condition(j.any(t, u), outer)
	}
	return fmt.Sprintf("SELECT %s a, %s b, %s c FROM %s %s (%s) %s ON %[7]s.%s = %s AND %s",
		j.any(t+".a", t+".a", "coalesce("+t+".a, "+u+".a)"), column(j.any(t, u)), column(u), from, kind, sub(outer), u, j.any("a", "a", "b"), column(t), more)
}

func (j *joins) condition(t, outer string) string {
	column, values := t+"."+j.any("a", "b"), []string{" = $2::int", " IN ($1::int, $2::int)", " = (SELECT n FROM customer WHERE id = $2::int)"}
	if outer != "" {
		values = append(values, " = "+outer+".a", " = "+outer+".c")
	}
	if j.IntN(3) > 0 {
		return "true"
	}
	return "(" + column + j.any(values...) + j.any("", "", "", " OR "+t+".c > 2") + ")"
}
