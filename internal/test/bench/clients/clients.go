package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/bradfitz/gomemcache/memcache"
	"github.com/redis/rueidis"

	"github.com/leasecache/leasecache/client"
)

// reader reads values in the usual way of one client library. Every read must be a hit.
type reader struct {
	name  string
	set   func(ctx context.Context, key string, value []byte) error
	get   func(ctx context.Context, key string) ([]byte, error)
	multi func(ctx context.Context, keys []string) (found int, err error) // counts the values of the right length
	close func()

	server int // process id
}

// timeout only ends a client that hangs. On a busy machine, the shorter defaults would end the comparison.
const timeout = time.Minute

var errMiss = errors.New("a value is missing")

func leasecacheReader(addr string) (*reader, error) {
	c, err := client.New(client.Options{Addr: addr, RequireCache: true, RequestTimeout: timeout, StallTimeout: timeout})
	if err != nil {
		return nil, err
	}
	miss := func(context.Context, string) (client.Value, error) { return client.Value{}, errMiss }
	misses := func(context.Context, []string) (map[string]client.Value, error) { return nil, errMiss }
	return &reader{
		name: "leasecache",
		set: func(ctx context.Context, key string, value []byte) error {
			_, err := c.Get(ctx, key, func(context.Context, string) (client.Value, error) { return client.Value{Data: value}, nil })
			return err
		},
		get: func(ctx context.Context, key string) ([]byte, error) {
			v, err := c.Get(ctx, key, miss)
			return v.Data, err
		},
		multi: func(ctx context.Context, keys []string) (found int, err error) {
			all, err := c.GetMulti(ctx, keys, misses)
			for _, key := range keys {
				if len(all[key].Value.Data) == valueLength {
					found++
				}
			}
			return found, err
		},
		close: func() { _ = c.Close() }, // it only closes connections
	}, nil
}

func gomemcacheReader(addr string) (*reader, error) {
	c := memcache.New(addr)
	c.Timeout = timeout
	c.MaxIdleConns = maxGoroutines // with the default of 2, it would dial for most reads
	return &reader{
		name: "gomemcache",
		set: func(_ context.Context, key string, value []byte) error {
			return c.Set(&memcache.Item{Key: key, Value: value})
		},
		get: func(_ context.Context, key string) ([]byte, error) {
			it, err := c.Get(key)
			if err != nil {
				return nil, err
			}
			return it.Value, nil
		},
		multi: func(_ context.Context, keys []string) (found int, err error) {
			all, err := c.GetMulti(keys)
			for _, key := range keys {
				if it := all[key]; it != nil && len(it.Value) == valueLength {
					found++
				}
			}
			return found, err
		},
		close: func() { _ = c.Close() },
	}, nil
}

func rueidisReader(addr string) (*reader, error) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true})
	if err != nil {
		return nil, fmt.Errorf("rueidis: %w", err)
	}
	return &reader{
		name: "rueidis",
		set: func(ctx context.Context, key string, value []byte) error {
			return c.Do(ctx, c.B().Set().Key(key).Value(rueidis.BinaryString(value)).Build()).Error()
		},
		get: func(ctx context.Context, key string) ([]byte, error) {
			return c.Do(ctx, c.B().Get().Key(key).Build()).AsBytes()
		},
		multi: func(ctx context.Context, keys []string) (found int, err error) {
			all, err := rueidis.MGet(c, ctx, keys)
			for _, key := range keys {
				m := all[key]
				if s, err := m.ToString(); err == nil && len(s) == valueLength {
					found++
				}
			}
			return found, err
		},
		close: c.Close,
	}, nil
}
