// Tour runs the two halves of a read as separate commands, so that you can play the race by hand; see docs/tour.md.
// A real program calls Get, which does both.
//
//	tour get KEY               reads the key, and gets a lease if it has no value
//	tour fill KEY TOKEN VALUE  stores the value if that lease is still valid
//
// The variable NODES has the addresses of the nodes, separated by commas, if they are not those of `make cluster`.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
)

func get(ctx context.Context, c *client.Client, key string) error {
	result, err := c.GetWithLease(ctx, key, client.LeaseOptions{Length: time.Minute})
	if err != nil {
		return err
	}
	switch result.Status {
	case client.Leased:
		fmt.Println("miss, with the token", result.Lease.Token)
	case client.Hit:
		fmt.Printf("hit: %s\n", result.Value)
	case client.Wait:
		fmt.Println("miss; another reader has the lease")
	default:
		fmt.Println("miss; a writer may be changing the key")
	}
	return nil
}

func fill(ctx context.Context, c *client.Client, lease client.Lease, value string) error {
	err := c.SetIfLeaseValid(ctx, lease.Key, []byte(value), lease, client.FillOptions{TTL: time.Hour})
	if err == nil {
		fmt.Println("stored")
	}
	return err
}

func run(args []string) error {
	nodes := cmp.Or(os.Getenv("NODES"), "127.0.0.1:11211,127.0.0.1:11221,127.0.0.1:11231")
	c, err := client.New(client.Options{Addrs: strings.Split(nodes, ","), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	switch {
	case len(args) == 2 && args[0] == "get":
		return get(ctx, c, args[1])
	case len(args) == 4 && args[0] == "fill":
		token, err := strconv.ParseUint(args[2], 10, 64)
		if err != nil {
			return fmt.Errorf("%q is not the number that `tour get` has printed", args[2])
		}
		return fill(ctx, c, client.Lease{Key: args[1], Token: token}, args[3])
	}
	return errors.New("use `tour get KEY` or `tour fill KEY TOKEN VALUE`")
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
