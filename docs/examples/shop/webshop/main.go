// Webshop serves the example shop to a browser. It needs a running leasecached, and a PostgreSQL in DATABASE_URL.
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/docs/examples/shop"
)

// name is the schema of the shop's tables and the namespace of its keys, so that it meets those of no other program.
const name = "example_shop"

func main() {
	listen := flag.String("listen", "127.0.0.1:8545", "the address for browsers")
	server := flag.String("cache", "127.0.0.1:11211", "the address of leasecached")
	flag.Parse()
	dsn := os.Getenv("DATABASE_URL")
	if dsn == "" {
		log.Fatal("set DATABASE_URL to a PostgreSQL, such as postgres://postgres@127.0.0.1:5432/postgres")
	}
	s, err := open(dsn, *server)
	if err != nil {
		log.Fatal(err)
	}
	ln, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatalf("%v: choose another address with -listen", err)
	}
	pages := s.Pages()
	http.Handle("/{$}", http.RedirectHandler("/product/1", http.StatusFound))
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { pages.ServeHTTP(showingStatus{w}, r) })
	fmt.Printf("The shop is open at http://%s/\n", ln.Addr())
	log.Fatal(http.Serve(ln, nil))
}

// open returns a shop with one product.
func open(dsn, server string) (*shop.Shop, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	db, err := prepareDatabase(ctx, dsn, server)
	if err != nil {
		return nil, err
	}
	fence := sqlfence.Postgres(db, sqlfence.Options{})
	c, err := client.New(client.Options{Addr: server, Fencer: fence, Namespace: name + ":"})
	if err != nil {
		return nil, err
	}
	s := shop.New(fence, c)
	s.MayLoseCarts() // a real shop runs `leasectl durable add example_shop:cart:` instead
	if err := s.Install(ctx, db); err != nil {
		return nil, err
	}
	if err := c.Ready(ctx); err != nil {
		return nil, err
	}
	return s, addPencil(ctx, s)
}

func addPencil(ctx context.Context, s *shop.Shop) error {
	for {
		_, err := s.Product(ctx, 1)
		if errors.Is(err, cache.ErrNotFound) {
			err = s.Offer(ctx, shop.Product{ID: 1, Category: "office", Name: "Pencil", Cents: 120, Stock: 50})
		}
		if !errors.Is(err, client.ErrIntentUnavailable) || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond) // a new server replies a moment before it serves
	}
}

// prepareDatabase returns a pool that creates its tables in the shop's schema. All programs of a database share one fence,
// so the fence is installed first, where the others look for it.
func prepareDatabase(ctx context.Context, dsn, server string) (*sql.DB, error) {
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	db := stdlib.OpenDB(*config.Copy())
	defer db.Close()
	var path string
	if err := db.QueryRowContext(ctx, "SHOW search_path").Scan(&path); err != nil {
		return nil, err
	}
	if err := installFence(ctx, db, server); err != nil {
		return nil, err
	}
	if _, err := db.ExecContext(ctx, "CREATE SCHEMA IF NOT EXISTS "+name); err != nil {
		return nil, err
	}
	config.RuntimeParams["search_path"] = name + ", " + path
	return stdlib.OpenDB(*config), nil
}

// installFence does the work of `leasectl fence install`.
func installFence(ctx context.Context, db *sql.DB, server string) error {
	c, err := client.New(client.Options{Addr: server, Logger: slog.New(slog.DiscardHandler)}) // the server may be starting
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Ready(ctx); err != nil {
		return fmt.Errorf("start leasecached, or give its address with -cache: %w", err)
	}
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	fence := sqlfence.Postgres(db, sqlfence.Options{})
	identity, _ := fence.Identity(ctx) // empty without a fence
	if identity != "" && fence.Installed(ctx, cluster.ID, cluster.Shards) != nil {
		return errors.New("this database has the fence of another leasecached: start that server first, in its directory, or name a new " +
			"database. If no program uses that server any more, DROP TABLE leasecache_fence works too")
	}
	return fence.Install(ctx, cluster.ID, cluster.Shards)
}

// showingStatus repeats the header Cache-Status in Server-Timing, which the script of a page may read.
type showingStatus struct{ http.ResponseWriter }

func (w showingStatus) WriteHeader(code int) {
	w.Header().Set("Server-Timing", fmt.Sprintf("cache;desc=%q", w.Header().Get("Cache-Status")))
	w.ResponseWriter.WriteHeader(code)
}
