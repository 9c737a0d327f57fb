package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/adminclient"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

// awaitFindings waits until a check of doctor has one finding for each text, and no other.
func (w *followedWorld) awaitFindings(check string, texts ...string) (found []api.Finding) {
	w.t.Helper()
	w.await(&found, func() bool {
		found = w.findings(check)
		all := fmt.Sprint(found)
		for _, text := range texts {
			if !strings.Contains(all, text) {
				return false
			}
		}
		return len(found) == len(texts)
	})
	return found
}

// fill stores a value with a lease, under a key without a namespace.
func (w *followedWorld) fill(keys ...string) {
	c, err := client.New(client.Options{Addr: w.node.Listen, RequestTimeout: time.Minute})
	require.NoError(w.t, err)
	defer c.Close()
	for _, key := range keys {
		_, err := c.Get(w.t.Context(), key, func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte("1")}, nil })
		require.NoError(w.t, err)
	}
}

func TestClusterThatHasLostItsMapping(t *testing.T) {
	w := newFollowedWorld(t)
	f := w.start()
	require.NoError(t, w.node.Kill())
	w.use(process.Start(t, process.ForFollower("--listen", w.node.Listen, "--admin", w.node.Admin)))
	f.says(1, "level=ERROR").says(1, "run `leasectl follow install`").says(2, "reason=start")
	require.Equal(t, api.Critical, w.awaitFindings("mapping", "shop/")[0].Severity)
	awaitHit(w, w.products, 1, 120)
	w.exec("UPDATE product SET cents = 130")
	awaitHit(w, w.products, 1, 130)

	f.end(syscall.SIGTERM)
	f = w.spawn().says(1, "level=ERROR").says(1, "reason=start") // so does one that starts now
	awaitHit(w, w.products, 1, 130)
	w.follow(0, "install")
	f.says(1, "msg=following").says(2, "reason=start")
	w.awaitFindings("mapping")
	awaitHit(w, w.products, 1, 130)
}

func TestInstallFlushesTheKeysThatItBeginsToFollow(t *testing.T) {
	w := newFollowedWorld(t)
	awaitHit(w, w.products, 1, 120)
	flushes := func() int { // a value without a proof is hidden, flushed or not
		node := adminclient.Client{Server: w.node.Admin, Timeout: time.Minute}
		events, err := node.Request(t.Context(), http.MethodGet, api.PathEvents, url.Values{"key": {"shop/product:1"}}, nil, new(struct{}))
		require.NoError(t, err)
		return strings.Count(string(events), `"flushed"`)
	}
	require.Zero(t, flushes())
	for range 2 { // the second time nothing is new
		w.follow(0, "install")
		require.Equal(t, 1, flushes())
	}
}

func TestInstallForAnotherDatabase(t *testing.T) {
	w := newFollowedWorld(t)
	w.start()
	w.exec("CREATE DATABASE blog")
	w.db, w.dsn = w.connect("blog"), w.server.DSN("blog")
	w.exec(followSchema)
	w.mapping = strings.Replace(followMapping, "list:", "posts:", 1)
	for _, verb := range []string{"install", "uninstall"} {
		require.Contains(t, w.follow(1, verb), "stop following shop/list: of another database")
	}
	require.Equal(t, "0{}", w.installed())
	require.True(t, w.serves("list:office"))

	w.mapping = followMapping // as after a restore
	require.NotContains(t, w.follow(0, "install"), "no longer followed")
	w.mapping = byPrimaryKey
	require.Contains(t, w.follow(0, "install"), "no longer followed, and flushed: shop/list:\n")
	w.dsn, w.mapping = w.server.DSN("postgres"), strings.Replace(byPrimaryKey, "product:", "item:", 1)
	require.Contains(t, w.follow(0, "install", "--replace"), "no longer followed, and flushed: shop/product:\n")
}

// The follower's role sees only public, which has a table of the same name.
func TestFollowerTakesTheTablesThatInstallFound(t *testing.T) {
	const swap = `CREATE SCHEMA import; CREATE TABLE import.product (LIKE app.product INCLUDING ALL); INSERT INTO import.product VALUES (1, 'office', 5);
		ALTER SCHEMA app RENAME TO yesterday; ALTER SCHEMA import RENAME TO app`
	for _, installer := range []string{"this release", "0.4.0"} {
		t.Run(installer, func(t *testing.T) {
			w := newFollowedWorld(t)
			w.db.SetMaxIdleConns(0)
			w.exec(`CREATE SCHEMA app; ALTER TABLE product SET SCHEMA app; ALTER DATABASE postgres SET search_path = app, public; CREATE ROLE follower LOGIN REPLICATION`)
			w.follow(0, "install")
			if installer == "0.4.0" {
				w.exec("COMMENT ON PUBLICATION " + w.text("SELECT pubname FROM pg_publication") + ` IS '[{"schema":"app","table":"product"}]'`)
			} else {
				w.exec("CREATE TABLE public.product (LIKE app.product INCLUDING ALL)")
			}
			f := w.spawn("--postgres", w.dsn+"&user=follower").says(1, "msg=following")
			require.Equal(t, installer == "0.4.0", strings.Contains(f.String(), "does not say which tables"))
			w.followsAgain()
			w.exec(swap)
			f.says(1, "lacks changes of app.product")
			w.follow(0, "install")
			w.followsAgain()
		})
	}
}

func TestDoctorListsKeysThatNoRuleCovers(t *testing.T) {
	w := newFollowedWorld(t)
	w.mapping = strings.Replace(followMapping, "{id:int}", "{id}", 1) + "[[rule]]\nkey = 'session:{id}'\nignore = true\n"
	w.start()
	awaitHit(w, w.products, 1, 120)
	awaitHit(w, w.lists, "a:b", 0)
	awaitHit(w, cache.New(w.client, "page", func(ctx context.Context, id int) (int, error) { return w.products.Get(ctx, id) }), 1, 120)
	w.fill("shop/session:1", "blog/post:1", "shop/own:1")
	require.NoError(t, w.client.Invalidate(t.Context(), "products:2")) // to read its own write
	require.Equal(t, "HD", ask(t, w.node, "lw shop/own:1 F"))
	w.fill("shop/products:1", "product:1", "shop/product@a:1", "shop/product@b:1", "shop/product:1:de")
	w.awaitFindings("unfollowed", "as shop/products:1,", "as product:1,", "as shop/product@", "as shop/product:1:de,")

	w.mapping += "[[rule]]\nkey = 'products:{id}'\nfrom = [{table = 'product'}]\n"
	w.follow(0, "install")
	w.spawn().says(1, "msg=following")
	require.Equal(t, "STORED", ask(t, w.node, "set shop/list:plain 0 0 1\r\n1"))
	w.awaitFindings("unfollowed", "as product:1,", "as shop/product@", "as shop/product:1:de,", "shop/list:plain are stored without a lease")
}

func TestFollowedCacheStoresOnlyCoveredKeys(t *testing.T) {
	w := newFollowedWorld(t)
	loads := 0
	load := func(_ context.Context, ids []string) (map[string]int, error) {
		loads++
		return cache.ByID([]int{loads}, func(int) string { return ids[0] }), nil
	}
	products, typo := cache.NewBatch(w.client, "product", load, cache.Followed()), cache.NewBatch(w.client, "products", load, cache.Followed())
	uncached := func(c *cache.Cache[string, int], id string) {
		t.Helper()
		before := w.client.Stats().Warnings["no rule"]
		first, err := c.Get(t.Context(), id)
		require.NoError(t, err)
		second, err := c.GetMany(t.Context(), []string{id})
		require.NoError(t, err)
		require.Greater(t, second[id], first, id)
		require.Equal(t, before+2, w.client.Stats().Warnings["no rule"])
	}
	uncached(products, "1")
	w.start()
	awaitHit(w, products, "1", loads+1)
	uncached(products, "1:de")
	uncached(products, "01")
	uncached(products.Tenant("acme"), "1")
	uncached(typo, "1")
}

func TestTableThatFlushesItsRule(t *testing.T) {
	w := newFollowedWorld(t)
	w.mapping += `[[rule]]
		key   = "label:{number:int}"
		query = "SELECT cents * rate FROM product p JOIN brand b ON b.id = brand WHERE p.id = {number}"
		from  = [{ table = "product", number = "id" }, { table = "brand", flush = true }]`
	w.exec("ALTER TABLE brand ADD rate int DEFAULT 1")
	w.start()
	labels := cacheOf[int](w, "label", "SELECT cents * rate FROM product p JOIN brand b ON b.id = brand WHERE p.id = $1")
	awaitHit(w, labels, 1, 120)
	awaitHit(w, w.products, 1, 120)
	w.exec("UPDATE brand SET rate = 2")
	awaitHit(w, labels, 1, 240)
	w.ctl(0, "get", "shop/product:1")
	require.Equal(t, "1{product}", w.installed())
}

func followsColumn[K comparable](w *followedWorld, table string, id K, options ...cache.Option) {
	w.t.Helper()
	c := cache.New(w.client, table, func(ctx context.Context, id K) (v int, err error) {
		err = w.db.QueryRowContext(ctx, "SELECT v FROM "+table+" WHERE k = $1", id).Scan(&v)
		return v, err
	}, append(options, cache.Followed())...)
	for v := 2; v < 4; v++ {
		w.exec("UPDATE "+table+" SET v = $1", v)
		awaitHit(w, c, id, v)
	}
}

func TestEverydayKeyColumns(t *testing.T) {
	w := newFollowedWorld(t, "quote_all_identifiers=on", "datestyle=German", "timezone=Asia/Tokyo")
	w.exec("CREATE EXTENSION citext; CREATE DOMAIN login AS citext")
	w.mapping = `namespace = "shop/"` + "\n"
	for table, column := range map[string][2]string{
		"flags": {"boolean", "true"}, "days": {"date", "2024-02-29"}, "stamps": {"timestamp", "2024-02-29 10:00:00.25"},
		"instants": {"timestamptz", "2024-02-29 10:00+00"}, "codes": {"char(3)", "DE"}, "logins": {"login", "Ann B"}, "texts": {"text", "a b"},
	} {
		w.exec(fmt.Sprintf("CREATE TABLE %s (k %s PRIMARY KEY, v int); INSERT INTO %[1]s VALUES ('%[3]s', 1)", table, column[0], column[1]))
		w.mapping += fmt.Sprintf("[[rule]]\nkey = '%s:{k}'\nfrom = [{table = '%[1]s'}]\n", table)
	}
	const id = "7d444840-9dc0-41d1-b245-5ffdce74fad2"
	for table, typ := range map[string]string{"uuids": "uuid", "uuid_texts": "varchar(36)"} {
		w.exec(fmt.Sprintf("CREATE TABLE %s (k %s PRIMARY KEY, v int); INSERT INTO %[1]s VALUES ('%[3]s', 1)", table, typ, id))
		w.mapping += fmt.Sprintf("[[rule]]\nkey = '%s:{k:uuid}'\nfrom = [{table = '%[1]s'}]\n", table)
	}
	require.Contains(t, w.follow(0, "explain", "SELECT v FROM uuids WHERE k = {k}"), `from = [{ table = "uuids" }]`)
	out := w.follow(0, "install")
	require.Contains(t, out, "cache.Normalize(strings.ToLower)")
	require.Contains(t, out, "cache.Normalize(time.Time.UTC)")
	w.spawn().says(1, "msg=following")
	day := time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC)
	followsColumn(w, "uuids", strings.ToUpper(id), cache.Normalize(strings.ToUpper))
	followsColumn(w, "uuid_texts", id)
	followsColumn(w, "flags", true)
	followsColumn(w, "days", "2024-02-29")
	followsColumn(w, "days", day)
	followsColumn(w, "stamps", day.Add(10*time.Hour+250*time.Millisecond))
	followsColumn(w, "instants", day.Add(10*time.Hour).In(time.FixedZone("", 3600)), cache.Normalize(time.Time.UTC))
	followsColumn(w, "codes", "DE")
	followsColumn(w, "codes", "DE ")
	followsColumn(w, "logins", "ANN b", cache.Normalize(strings.ToLower))
	followsColumn(w, "texts", "a b")
}

func TestBytesOutsideOfUTF8(t *testing.T) {
	for encoding, wrong := range map[string]string{"SQL_ASCII": "e9", "WIN1252": "81"} {
		t.Run(encoding, func(t *testing.T) {
			w := newFollowedWorld(t)
			w.exec("CREATE DATABASE old ENCODING '" + encoding + "' TEMPLATE template0")
			w.dsn = w.server.DSN("old")
			w.db = w.connectTo(w.dsn + "&client_encoding=UTF8")
			w.exec(followSchema + `; ALTER TABLE product ADD note text DEFAULT ''; UPDATE product SET note = E'caf\x` + wrong + `'; ALTER TABLE product RENAME category TO "catégorie"`)
			w.mapping = strings.ReplaceAll(followMapping, "category", "catégorie")
			f := w.start()
			lists := cacheOf[string](w, "list", `SELECT coalesce(sum(cents), 0) FROM product WHERE "catégorie" = $1`)
			awaitHit(w, lists, "café €", 0)
			awaitHit(w, w.products, 2, 200)
			w.exec(`UPDATE product SET "catégorie" = 'café €' WHERE id = 1`)
			awaitHit(w, lists, "café €", 120)
			w.db = w.connect("old") // this program's bytes are stored unconverted
			w.exec("UPDATE product SET cents = 7 WHERE id = 1")
			raw := w.text("SELECT c FROM product AS p (id, c) WHERE id = 1")
			unconverted := cacheOf[string](w, "list", "SELECT cents FROM product AS p (id, c) WHERE c = $1")
			awaitHit(w, unconverted, raw, 7)
			w.exec("UPDATE product SET cents = 8 WHERE id = 1")
			awaitHit(w, unconverted, raw, 8)
			w.ctl(0, "get", "shop/product:2")
			require.NotContains(t, f.String(), "level=WARN")
			require.Empty(t, w.harms("--postgres", w.dsn))
		})
	}
}

func TestDoctorDemandsNoFenceOfTheEasyStart(t *testing.T) {
	w := newFollowedWorld(t)
	require.Len(t, w.findings("fence", "--postgres", w.dsn), 1, "without a follower")
	w.start()
	require.Empty(t, w.findings("fence", "--postgres", w.dsn))
}

func TestDoctorFindsFillsWithoutTheirTag(t *testing.T) {
	w := newFollowedWorld(t)
	w.mapping += "[[rule]]\nkey = 'page:{n}'\nfrom = [{table = 'product', tag = 'all'}]\n"
	w.start()
	for range 30 {
		w.fill("shop/page:1")
	}
	w.awaitFindings("unfollowed", "shop/page:1 are not cached, because their fills lack the tag")
	require.Empty(t, w.findings("uncached"))
}

func TestVerifyWithOnlyTablesChecksTheFollower(t *testing.T) {
	w := newFollowedWorld(t)
	w.mapping = "namespace = 'shop/'\ntables = ['public.*']"
	file := filepath.Join(t.TempDir(), "shop.toml")
	require.NoError(t, os.WriteFile(file, []byte(w.mapping), 0o600))
	require.Contains(t, w.ctl(4, "verify", file, "--postgres", w.dsn), "No follower")
	w.start()
	w.settle()
	require.Contains(t, w.ctl(0, "verify", file, "--postgres", w.dsn), "No value was compared")
}
