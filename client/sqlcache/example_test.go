package sqlcache_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
)

// The connector caches the program's queries, and the program reads its own writes.
//
// It needs a node at CACHE_ADDR, a table author (id, name) at DATABASE_URL, and a follower with the namespace "shop/".
func ExampleConnector() {
	c, err := client.New(client.Options{Addr: os.Getenv("CACHE_ADDR"), Namespace: "shop/"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	config, err := pgx.ParseConfig(os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	db := sql.OpenDB(sqlcache.Connector(c, stdlib.GetConnector(*config), sqlcache.Options{}))
	defer db.Close()

	for _, next := range []string{"Anna", "Annie"} {
		if _, err := db.Exec("UPDATE author SET name = $1 WHERE id = 1", next); err != nil {
			log.Fatal(err)
		}
		var name string
		for range 100 { // a statement is cached after its first few uses
			if err := db.QueryRow("SELECT name FROM author WHERE id = $1", 1).Scan(&name); err != nil {
				log.Fatal(err)
			}
		}
		fmt.Println(name) // Anna, and then Annie
	}
}

// A typed cache keeps the result of a join until the book or its author changes.
//
// It needs what the example of Connector needs, and a table book (id, author_id).
func ExampleLoad() {
	c, err := client.New(client.Options{Addr: os.Getenv("CACHE_ADDR"), Namespace: "shop/"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	pool, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	db := sqlcache.Postgres(c, pool, sqlcache.Options{})
	authors := cache.New(c, "author-of-book", sqlcache.Load(db, func(ctx context.Context, q sqlcache.Conn, book int64) (name string, err error) {
		err = q.QueryRowContext(ctx, "SELECT a.name FROM book b JOIN author a ON a.id = b.author_id WHERE b.id = $1", book).Scan(&name)
		return name, err
	}))

	ctx := context.Background()
	fmt.Println(authors.Get(ctx, 2)) // Bob <nil>
	if _, err := pool.Exec("UPDATE author SET name = 'Bobby' WHERE id = 2"); err != nil {
		log.Fatal(err)
	}
	if err := db.Wait(ctx); err != nil { // without it, the old name may last some milliseconds more
		log.Fatal(err)
	}
	fmt.Println(authors.Get(ctx, 2)) // Bobby <nil>
}
