package store_test

import (
	"context"
	"database/sql"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/store"
)

func Example() {
	type Cart struct {
		Items []int64
		Rest  jsontext.Value `json:",embed"` // keeps the fields of other releases
	}

	c, err := client.New(client.Options{Addr: "127.0.0.1:11211"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	carts := store.New[int64, Cart](c, "cart", time.Hour)

	cart, err := carts.Change(context.Background(), 7, func(cart *Cart) error {
		cart.Items = append(cart.Items, 42)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(cart.Items)
}

func ExampleStore_Sliding() {
	type Session struct {
		User int64
		Rest jsontext.Value `json:",embed"` // keeps the fields of other releases
	}

	c, err := client.New(client.Options{Addr: "127.0.0.1:11211"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	sessions := store.New[string, Session](c, "session", 30*time.Minute).Sliding()

	switch session, err := sessions.Get(context.Background(), "the cookie"); {
	case errors.Is(err, store.ErrNotFound):
		fmt.Println("please log in")
	case err != nil:
		fmt.Println("please try again later") // the user may still be logged in
	default:
		fmt.Println("hello, user", session.User)
	}
}

func ExampleCounter() {
	c, err := client.New(client.Options{Addr: "127.0.0.1:11211"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	logins := store.NewCounter[string](c, "login", time.Minute)

	attempts, err := logins.Add(context.Background(), "192.0.2.7", 1)
	if err != nil {
		log.Fatal(err)
	}
	if attempts > 5 {
		fmt.Println("too many attempts in this minute")
	}
}

func ExampleLock() {
	db, err := sql.Open("pgx", "postgres://localhost/shop") // import _ "github.com/jackc/pgx/v5/stdlib"
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(client.Options{Addr: "127.0.0.1:11211"})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	jobs := store.NewLock[string](c, "job", 10*time.Second)

	err = jobs.Do(context.Background(), "report", func(ctx context.Context, token uint64) error {
		// The row rejects a holder that has lost the lock to a later one.
		const update = "UPDATE report SET total = $1, token = $2 WHERE name = 'daily' AND token <= $2 RETURNING token"
		return db.QueryRowContext(ctx, update, 1200, token).Scan(&token)
	})
	if err != nil {
		log.Fatal(err)
	}
}
