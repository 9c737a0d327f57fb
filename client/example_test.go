package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// The examples use a temporary server. A real program has one already.
var exampleAddr string

func exampleServer() (stop func()) {
	dir, err := os.MkdirTemp("", "leasecache-example-")
	if err != nil {
		log.Fatal(err)
	}
	n, err := testnode.StartIn(dir)
	if err != nil {
		log.Fatal(err)
	}
	exampleAddr = n.Addr
	return func() {
		if err := errors.Join(n.Stop(), os.RemoveAll(dir)); err != nil {
			log.Fatal(err)
		}
	}
}

// A slow reader cannot store a value that a writer has invalidated meanwhile.
func ExampleClient_SetIfLeaseValid() {
	stop := exampleServer()
	defer stop()
	ctx := context.Background()
	c, err := client.New(client.Options{Addr: exampleAddr, TTL: time.Hour}) // for writes that bypass the client
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// A reader misses, gets the lease, and reads the price 120 from the database.
	slow, err := c.GetWithLease(ctx, "price:1", client.LeaseOptions{})
	fmt.Println(slow.Status, err)

	// A writer commits the price 150. Its invalidation voids the lease.
	fmt.Println(c.Invalidate(ctx, "price:1"))

	// So the cache rejects the old price.
	err = c.SetIfLeaseValid(ctx, "price:1", []byte("120"), slow.Lease, client.FillOptions{TTL: time.Hour})
	fmt.Println("rejected:", errors.Is(err, client.ErrRefused))

	// The next reader gets a new lease, and stores the new price.
	next, err := c.GetWithLease(ctx, "price:1", client.LeaseOptions{})
	fmt.Println(next.Status, err)
	fmt.Println(c.SetIfLeaseValid(ctx, "price:1", []byte("150"), next.Lease, client.FillOptions{TTL: time.Hour}))
	last, err := c.GetWithLease(ctx, "price:1", client.LeaseOptions{})
	fmt.Println(last.Status, string(last.Value), err)
	// Output:
	// leased <nil>
	// <nil>
	// rejected: true
	// leased <nil>
	// <nil>
	// hit 150 <nil>
}

func ExampleClient_Invalidate() {
	stop := exampleServer()
	defer stop()
	ctx := context.Background()
	c, err := client.New(client.Options{Addr: exampleAddr, TTL: time.Hour}) // for writes that bypass the client
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	name := "pencil"
	load := func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte(name)}, nil }
	v, err := c.Get(ctx, "name:1", load)
	fmt.Println(string(v.Data), err)
	name = "crayon" // the source changes …
	fmt.Println(c.Invalidate(ctx, "name:1"))
	v, err = c.Get(ctx, "name:1", load) // … and after the acknowledgement no reader gets the old name
	fmt.Println(string(v.Data), err)
	// Output:
	// pencil <nil>
	// <nil>
	// crayon <nil>
}

func ExampleClient_GetMulti() {
	stop := exampleServer()
	defer stop()
	ctx := context.Background()
	c, err := client.New(client.Options{Addr: exampleAddr, TTL: time.Hour}) // for writes that bypass the client
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	names := map[string]string{"name:1": "pencil", "name:2": "paper"}
	load := func(_ context.Context, keys []string) (map[string]client.Value, error) {
		fmt.Println("loading", keys)
		found := make(map[string]client.Value)
		for _, key := range keys {
			if name, ok := names[key]; ok {
				found[key] = client.Value{Data: []byte(name)}
			}
		}
		return found, nil
	}
	for range 2 {
		out, err := c.GetMulti(ctx, []string{"name:1", "name:2"}, load)
		fmt.Println(string(out["name:1"].Value.Data), string(out["name:2"].Value.Data), err)
	}
	// Output:
	// loading [name:1 name:2]
	// pencil paper <nil>
	// pencil paper <nil>
}
