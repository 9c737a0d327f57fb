package client_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/leasecache/leasecache/client"
)

func ExampleClient_Observe() {
	stop := exampleServer()
	defer stop()
	ctx := context.Background()
	c, err := client.New(client.Options{Addr: exampleAddr, TTL: time.Hour}) // for writes that bypass the client
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	c.Observe(client.Observer{
		Read: func(_ context.Context, e client.ReadEvent) { fmt.Println(e.Kind, e.Result) },
		Load: func(ctx context.Context, keys []string) (context.Context, func(error)) {
			fmt.Println("loading", keys)
			return ctx, func(err error) { fmt.Println("loaded", err) }
		},
	})
	load := func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte("pencil")}, nil }
	for range 2 {
		if _, err := c.Get(ctx, "name:1", load, client.WithKind("name")); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// loading [name:1]
	// loaded <nil>
	// name loaded
	// name hit
}
