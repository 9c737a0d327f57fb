package load

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
)

// Workload says what the requests are.
type Workload struct {
	Prefix             string
	Keys, Size         int
	Invalidations, Hot float64 // shares of the requests
	LoadTime, TTL      time.Duration
}

// itemOverhead is for the rest of the key, and what the store adds.
const itemOverhead = 50

// Bytes estimates the memory that all values take in the cache.
func (w Workload) Bytes() int64 { return int64(w.Keys) * int64(len(w.Prefix)+w.Size+itemOverhead) }

// Traffic is a workload with keys that nothing else uses.
type Traffic struct {
	w      Workload
	client *client.Client
	reads  atomic.Uint64
}

// On returns traffic for a client.
func (w Workload) On(c *client.Client) *Traffic {
	w.Prefix += fmt.Sprintf("%012x:", rand.Int64N(1<<48))
	return &Traffic{w: w, client: c}
}

// Request reads or invalidates a random key, within the timeouts of the client.
func (t *Traffic) Request() error {
	n := 0
	if rand.Float64() >= t.w.Hot {
		n = rand.IntN(t.w.Keys)
	}
	if rand.Float64() < t.w.Invalidations {
		return t.client.Invalidate(context.Background(), t.key(n))
	}
	t.reads.Add(1)
	_, err := t.client.Get(context.Background(), t.key(n), func(context.Context, string) (client.Value, error) {
		time.Sleep(t.w.LoadTime)
		return t.value(), nil
	})
	return err
}

// Reads counts the requests that were reads.
func (t *Traffic) Reads() uint64 { return t.reads.Load() }

// Fill stores all values.
func (t *Traffic) Fill(ctx context.Context) error {
	for keys := range t.batches() {
		_, err := t.client.GetMulti(ctx, keys, func(_ context.Context, missing []string) (map[string]client.Value, error) {
			values := make(map[string]client.Value)
			for _, key := range missing {
				values[key] = t.value()
			}
			return values, nil
		})
		if err != nil {
			return err
		}
	}
	if t.client.Stats().Fills == 0 {
		return errors.New("the cache stored no value: they are too large, the user may not write them, or the shards are in doubt")
	}
	return nil
}

// Remove invalidates the keys. What it cannot reach in time expires.
func (t *Traffic) Remove(within time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	for keys := range t.batches() {
		if t.client.Invalidate(ctx, keys...) != nil {
			return
		}
	}
}

func (t *Traffic) key(n int) string { return t.w.Prefix + strconv.Itoa(n) }

func (t *Traffic) value() client.Value {
	return client.Value{Data: make([]byte, t.w.Size), TTL: t.w.TTL}
}

// batches yields all keys, up to 100 or a mebibyte of values at a time.
func (t *Traffic) batches() iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		var keys []string
		for n := range t.w.Keys {
			keys = append(keys, t.key(n))
			if len(keys) == 100 || len(keys)*t.w.Size >= 1<<20 || n == t.w.Keys-1 {
				if !yield(keys) {
					return
				}
				keys = nil
			}
		}
	}
}
