// Package paced is an application that calls the Go client at a fixed rate, however slow the calls are. It shows what an outage costs.
package paced

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client"
)

const (
	keys      = 300
	readEvery = time.Millisecond
	// Updates have their own keys, so that they cause no misses.
	readsPerUpdate = 10

	// Slow is from when a call counts as held up.
	Slow = 100 * time.Millisecond
)

// Call is one read or update.
type Call struct {
	Key         string
	Update      bool
	Began, Took time.Duration // from the beginning of Run
	Loaded      bool
	Err         error
}

// Affected reports whether the call was slow, has failed, or has read the database.
func (c Call) Affected() bool { return c.Err != nil || c.Loaded || c.Took > Slow }

// Fence is the client.Fencer of a database whose writes take no time.
type Fence struct{}

// Fence implements client.Fencer.
func (Fence) Fence(context.Context, string, uint32, uint64) error { return nil }

// Warm reads and updates each key once.
func Warm(ctx context.Context, c *client.Client) (err error) {
	for i := 0; i < keys && err == nil; i++ {
		err = cmp.Or(do(ctx, c, i, true).Err, do(ctx, c, i, false).Err)
	}
	return err
}

// Run begins calls for some time, and returns them when all have ended.
func Run(ctx context.Context, c *client.Client, d time.Duration) []Call {
	var mu sync.Mutex
	var all []Call
	var running sync.WaitGroup
	began := time.Now()
	start := func(i int, update bool) {
		running.Go(func() {
			at := time.Since(began)
			call := do(ctx, c, i%keys, update)
			call.Began, call.Took = at, time.Since(began)-at
			mu.Lock()
			defer mu.Unlock()
			all = append(all, call)
		})
	}
	for i := range int(d / readEvery) {
		time.Sleep(time.Duration(i)*readEvery - time.Since(began))
		start(i, false)
		if i%readsPerUpdate == 0 {
			start(i/readsPerUpdate, true)
		}
	}
	running.Wait()
	return all
}

func do(ctx context.Context, c *client.Client, i int, update bool) Call {
	if update {
		key := fmt.Sprint("written:", i)
		return Call{Key: key, Update: true, Err: c.Update(ctx, []string{key}, func(ctx context.Context, _ client.Intents) error { return ctx.Err() })}
	}
	key := fmt.Sprint("read:", i)
	v, err := c.Get(ctx, key, func(context.Context, string) (client.Value, error) {
		return client.Value{Data: []byte(key), TTL: time.Hour}, nil
	})
	return Call{Key: key, Loaded: v.TTL != 0, Err: err} // a hit has no TTL
}
