package system

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// app is an application with a Go client and a database.
type app struct {
	*client.Client
	source *source
	loads  atomic.Int64
	writes atomic.Int64

	closeError error // what Close must return at the end of the test
}

// newApp makes an application whose reads fail when the cache is unavailable. It does not reach its timeouts on a
// busy machine.
func newApp(t testing.TB, db *source, change func(*client.Options), addrs ...string) *app {
	t.Helper()
	o := client.Options{
		Addrs: addrs, RequireCache: true, Fencer: fencer{db}, DialTimeout: patience, RequestTimeout: patience, StallTimeout: patience,
	}
	if change != nil {
		change(&o)
	}
	c, err := client.New(o)
	require.NoError(t, err)
	a := &app{Client: c, source: db}
	t.Cleanup(func() { require.ErrorIs(t, c.Close(), a.closeError) })
	return a
}

// defaultTimeouts is for clients that must get past nodes that do not reply.
func defaultTimeouts(o *client.Options) { o.DialTimeout, o.RequestTimeout, o.StallTimeout = 0, 0, 0 }

// fencer fences a source.
type fencer struct{ *source }

func (f fencer) Fence(_ context.Context, _ string, id uint32, token uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fence[id] = max(f.fence[id], token)
	return nil
}

func (a *app) load(_ context.Context, key string) (client.Value, error) {
	a.loads.Add(1)
	return client.Value{Data: []byte(strconv.Itoa(a.source.load(key))), Tags: []string{"all", key[:1]}}, nil
}

func (a *app) loadMany(ctx context.Context, keys []string) (map[string]client.Value, error) {
	out := make(map[string]client.Value)
	for _, key := range keys {
		out[key], _ = a.load(ctx, key) // never fails
	}
	return out, nil
}

// read reads a key and checks that the value is not older than the source was when the read began, nor
// newer than the source is.
func (a *app) read(ctx context.Context, key string) (client.Value, error) {
	floor := a.source.floor(key)
	v, err := a.Get(ctx, key, a.load)
	if err != nil {
		return v, err
	}
	return v, a.check(key, v, floor)
}

var errStale = errors.New("wrong version")

func (a *app) check(key string, v client.Value, floor int) error {
	got, err := strconv.Atoi(string(v.Data))
	if now := a.source.load(key); err != nil || got < floor || got > now {
		return fmt.Errorf("%w: %s is %q (cached: %v); the source had %d when the read began, and now has %d", errStale, key, v.Data, v.Cached, floor, now)
	}
	return nil
}

// update raises a key's version in the source, within an intent.
func (a *app) update(ctx context.Context, key string) error {
	return a.Update(ctx, []string{key}, func(_ context.Context, in client.Intents) error {
		a.writes.Add(1)
		// Readers have time to see a wrong value, before the COMMIT and after it.
		time.Sleep(rand.N(3 * time.Millisecond))
		defer func() { time.Sleep(rand.N(time.Millisecond)) }()
		g := in.Guards()[0]
		if !a.source.commit(key, g.Token, time.Time{}) {
			a.source.mu.Lock()
			defer a.source.mu.Unlock()
			return &client.FencedError{Shard: g.Shard, Token: g.Token, Row: *a.source.row(key)}
		}
		return nil
	})
}

var errLostReply = errors.New("the reply to COMMIT was lost")

// updateTag raises the versions of all keys with a tag in one transaction, within an intent on the tag. With lose, the
// client does not learn the outcome.
func (a *app) updateTag(ctx context.Context, tag string, keys []string, lose bool) error {
	length := 5 * time.Second
	if lose {
		length = time.Second
	}
	return a.UpdateTags(ctx, []string{tag}, nil, func(_ context.Context, in client.Intents) error {
		time.Sleep(rand.N(3 * time.Millisecond))
		defer func() { time.Sleep(rand.N(time.Millisecond)) }()
		if err := a.source.commitAll(keys, in.Guards()); err != nil {
			return err
		}
		if lose {
			return errLostReply
		}
		return nil
	}, client.WithIntent(length))
}

// writeAndInvalidate raises a key's version in the source and invalidates the key afterwards.
func (a *app) writeAndInvalidate(ctx context.Context, key string) error {
	a.source.commit(key, 0, time.Time{})
	version := a.source.load(key)
	if err := a.Invalidate(ctx, key); err != nil {
		return err
	}
	a.source.mu.Lock()
	defer a.source.mu.Unlock()
	a.source.acked[key] = max(a.source.acked[key], version)
	return nil
}

// keysOf names some keys of each of the shards.
func keysOf(level string, count int, shards ...int) (keys []string) {
	for _, id := range shards {
		keys = append(keys, inShard(level, shard.ID(id), faultShards, count)...)
	}
	return keys
}

// metric sums a process's series of that name.
func metric(t testing.TB, p *process.Process, name string) (sum float64) {
	t.Helper()
	resp, err := http.Get("http://" + p.Admin + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		line := lines.Text()
		if rest, ok := strings.CutPrefix(line, name); ok && strings.ContainsAny(rest[:1], " {") {
			n, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
			require.NoError(t, err)
			sum += n
		}
	}
	require.NoError(t, lines.Err())
	return sum
}

// forwards counts the requests that nodes forwarded.
func forwards(t testing.TB, c *process.Cluster) (n int) {
	for _, p := range c.Nodes {
		if p.Alive() {
			n += int(metric(t, p, "leasecache_forwards_total"))
		}
	}
	return n
}

// adminCommand sends a node a command of leasectl, such as move, drain or forget, which must succeed.
func adminCommand(t testing.TB, c *process.Cluster, i int, verb, body string) {
	t.Helper()
	status, text := postAdmin(t, c.Nodes[i], verb, body)
	require.Equal(t, http.StatusOK, status, "%s %s: %s", verb, body, text)
}

// drain drains a node by a command to node by, and waits until that node sees the result.
func drain(t testing.TB, c *process.Cluster, i, by int) {
	t.Helper()
	adminCommand(t, c, by, "drain", fmt.Sprintf(`{"node":"n%d"}`, i+1))
	c.Await(fmt.Sprintf("n%d owns nothing", i+1), func() error {
		owned, err := c.Owned(i, by)
		if err == nil && len(owned) > 0 {
			err = fmt.Errorf("it owns %v", owned)
		}
		return err
	})
}

// awaitMap waits until the client has the map: no node has to forward its requests.
func (a *app) awaitMap(t testing.TB, c *process.Cluster, keys []string) {
	t.Helper()
	c.Await("the client has the map", func() error {
		before := forwards(t, c)
		for _, key := range keys {
			if _, err := a.Peek(t.Context(), key); err != nil {
				return err
			}
		}
		if n := forwards(t, c) - before; n > 0 {
			return fmt.Errorf("%d of %d keys were forwarded", n, len(keys))
		}
		return nil
	})
}
