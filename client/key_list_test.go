package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// keys returns the keys of a lease-get.
func (q query) keys() []string { return append([]string{q.key}, q.flags...) }

// each replies to a lease-get with what reply returns for each of its keys.
func (q query) each(reply func(key string) string) string {
	b := new(strings.Builder)
	for _, key := range q.keys() {
		b.WriteString(reply(key))
	}
	return raw + b.String() + "END\r\n"
}

func value(key, value string) string {
	return fmt.Sprintf("VALUE %s 0 %d\r\n%s\r\n", key, len(value), value)
}
func lvalue(key string, token int) string {
	return fmt.Sprintf("LVALUE %s %d 0 0\r\n\r\n", key, token)
}

// listing returns a client whose GetMulti uses lists at f.
func listing(t *testing.T, f *fake, change ...func(*Options)) *Client {
	c := f.client(append([]func(*Options){func(o *Options) { o.MapEvery = time.Hour }}, change...)...)
	_, err := c.GetWithLease(testCtx(t), "first", LeaseOptions{})
	require.NoError(t, err)
	return c
}

func numbered(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("k%03d", i))
	}
	return keys
}

// own is a MultiLoader whose values are the keys.
func own(_ context.Context, keys []string) (map[string]Value, error) {
	out := make(map[string]Value)
	for _, key := range keys {
		out[key] = Value{Data: []byte("loaded " + key)}
	}
	return out, nil
}

// TestList: one lease-get has the values, and the leases for keys without one. Each key counts once.
func TestList(t *testing.T) {
	f := newFake(t)
	f.handle(func(q query) (string, bool) {
		if q.verb == "lease-get" {
			return q.each(func(key string) string {
				if key < "k005" {
					return lvalue(key, 1000+int(key[3]))
				}
				return value(key, "value of "+key)
			}), true
		}
		if q.key < "k005" && q.verb == "lg" {
			return fmt.Sprintf("LE L%d e10000", 1000+int(q.key[3])), true
		}
		return echo(q)
	})
	c := listing(t, f)
	before := c.Stats()
	var loaded []string
	out, err := c.GetMulti(testCtx(t), numbered(40), func(ctx context.Context, keys []string) (map[string]Value, error) {
		loaded = keys
		return own(ctx, keys)
	})
	require.NoError(t, err)
	require.Equal(t, numbered(5), loaded)
	for i, key := range numbered(40) {
		want := "value of " + key
		if i < 5 {
			want = "loaded " + key
		}
		require.Equal(t, Value{Data: []byte(want), Cached: true}, out[key].Value)
	}
	require.Len(t, f.seen("lease-get"), 1)
	require.Len(t, f.seen("lease-get")[0].keys(), 39)
	require.Len(t, f.seen("lg"), 2, "the first read of the client, and the one before the lease-get")
	for _, q := range f.seen("ls") {
		token, _ := q.flag("L")
		require.Equal(t, fmt.Sprint(1000+int(q.key[3])), token)
	}
	stats := c.Stats()
	require.Equal(t, []uint64{35, 5, 5, 1}, []uint64{
		stats.Hits - before.Hits, stats.Misses - before.Misses, stats.Fills - before.Fills, stats.Loads - before.Loads,
	})
}

// TestListIsOnlyForPlainReads: lease-get has no flags.
func TestListIsOnlyForPlainReads(t *testing.T) {
	for name, test := range map[string]struct {
		keys   int
		opts   []GetOption
		change func(*Options)
		want   int
	}{
		"plain":         {keys: minList, want: 1},
		"few keys":      {keys: minList - 1},
		"WithStale":     {keys: 20, opts: []GetOption{WithStale()}},
		"WithRefresh":   {keys: 20, opts: []GetOption{WithRefresh(time.Second)}},
		"WithLease":     {keys: 20, opts: []GetOption{WithLease(time.Second)}},
		"Options.Lease": {keys: 20, change: func(o *Options) { o.Lease = time.Second }},
		"no map":        {keys: 20, change: func(o *Options) { o.MapEvery = -1 }},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			f.handle(echo)
			if test.change == nil {
				test.change = func(*Options) {}
			}
			c := listing(t, f, test.change)
			out, err := c.GetMulti(testCtx(t), numbered(test.keys), nil, test.opts...)
			require.NoError(t, err)
			for _, key := range numbered(test.keys) {
				require.Equal(t, "value of "+key, string(out[key].Value.Data))
			}
			require.Len(t, f.seen("lease-get"), test.want)
		})
	}
}

// TestListAndOddKeys: a key that a lease-get cannot have is read by lg, and a namespace is part of each key.
func TestListAndOddKeys(t *testing.T) {
	f := newFake(t)
	f.handle(echo)
	c := listing(t, f, func(o *Options) { o.Namespace = "shop:" })
	keys := append(numbered(10), "with blank", "injected\r\nflush_all", strings.Repeat("x", 246))
	out, err := c.GetMulti(testCtx(t), append(keys, ""), own)
	require.ErrorIs(t, err, ErrInvalid)
	require.ErrorIs(t, out[""].Err, ErrInvalid)
	require.ErrorIs(t, out[keys[12]].Err, ErrInvalid, "too long with the namespace")
	for _, key := range keys[:10] {
		require.Equal(t, "value of shop:"+key, string(out[key].Value.Data))
	}
	for _, key := range keys[10:12] {
		require.Contains(t, string(out[key].Value.Data), "value of ")
	}
	require.Len(t, f.seen("lease-get"), 1)
	for _, q := range f.seen() {
		require.Contains(t, []string{"lm", "lg", "lease-get"}, q.verb)
	}
}

// TestListWithoutAllReplies: lg reads the keys that a lease-get leaves out.
func TestListWithoutAllReplies(t *testing.T) {
	for name, reply := range map[string]func(q query) string{
		"unknown command": func(query) string { return raw + "ERROR\r\n" },
		"error at the end": func(q query) string {
			return raw + value(q.key, "value of "+q.key) + "SERVER_ERROR unavailable: the shard has moved; done in part, repeat it\r\n"
		},
		"no lease": func(q query) string { return q.each(func(key string) string { return lvalue(key, 1) }) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			f.handle(func(q query) (string, bool) {
				if q.verb == "lease-get" {
					return reply(q), true
				}
				return echo(q)
			})
			c := listing(t, f)
			for range 3 {
				out, err := c.GetMulti(testCtx(t), numbered(20), nil)
				require.NoError(t, err)
				for _, key := range numbered(20) {
					require.Equal(t, "value of "+key, string(out[key].Value.Data))
				}
			}
			require.Len(t, f.seen("lease-get"), 3)
			require.Equal(t, uint64(1), c.Stats().Dials)
		})
	}
}

// TestListWithGarbage: a reply that does not fit its keys is never a value.
func TestListWithGarbage(t *testing.T) {
	for name, reply := range map[string]func(keys []string) string{
		"other order":   func(keys []string) string { return value(keys[1], "x") + value(keys[0], "x") },
		"other key":     func([]string) string { return value("other", "x") },
		"half a key":    func(keys []string) string { return value(keys[0][:2], "x") },
		"too short":     func(keys []string) string { return value(keys[0], "value of "+keys[0]) + "END\r\n" },
		"one too many":  func(keys []string) string { return all20(keys) + value(keys[0], "x") },
		"reply to lg":   func([]string) string { return "VA 1 f0\r\nx\r\n" },
		"wrong command": func([]string) string { return "STORED\r\n" },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			f.handle(func(q query) (string, bool) {
				if q.verb == "lease-get" {
					return raw + reply(q.keys()), true
				}
				return echo(q)
			})
			c := listing(t, f, func(o *Options) { o.RequireCache = true })
			on := only(c).Reads.LeastLoaded()
			out, _ := c.GetMulti(testCtx(t), numbered(20), nil)
			for _, key := range numbered(20) {
				if err := out[key].Err; err != nil {
					require.ErrorIs(t, err, ErrUnavailable)
				} else {
					require.Equal(t, "value of "+key, string(out[key].Value.Data))
				}
			}
			require.Eventually(t, func() bool { return !on.Alive() }, time.Minute, time.Millisecond)
		})
	}
}

func all20(keys []string) string {
	b := new(strings.Builder)
	for _, key := range keys {
		b.WriteString(value(key, "value of "+key))
	}
	return b.String()
}

// TestListIsLeft: the leases in a reply that nobody waits for are released.
func TestListIsLeft(t *testing.T) {
	f := newFake(t)
	arrived, release := make(chan struct{}), make(chan struct{})
	f.handle(func(q query) (string, bool) {
		if q.verb == "lease-get" {
			close(arrived)
			<-release
			return q.each(func(key string) string { return lvalue(key, 77) }), true
		}
		return echo(q)
	})
	c := listing(t, f)
	ctx, cancel := context.WithCancel(t.Context())
	left := make(chan error)
	go func() {
		_, err := c.GetMulti(ctx, numbered(20), own)
		left <- err
	}()
	<-arrived
	cancel()
	require.ErrorIs(t, <-left, context.Canceled)
	close(release)
	for _, q := range f.eventually("la", 19) {
		require.True(t, q.has("L77"), q.line)
	}
}

// TestListLearnsNewMap: the nodes forward a lease-get without a word, but the client notices that keys have moved.
func TestListLearnsNewMap(t *testing.T) {
	fs := newFakes(t, 3)
	c := fs.client()
	var keys []string
	for i := range 10 {
		for node := range 3 {
			keys = append(keys, fs.key(node, i))
		}
	}
	read := func() {
		out, err := c.GetMulti(testCtx(t), keys, func(context.Context, []string) (map[string]Value, error) {
			return nil, errors.New("must not be loaded")
		})
		require.NoError(t, err)
		for _, key := range keys {
			require.Contains(t, string(out[key].Value.Data), key+" of ")
		}
	}
	read()
	read()
	require.Equal(t, []int{2, 1, 1}, fs.asked("lease-get"), "only nodes that have replied before")
	fs.change(all(2))
	read()
	require.Eventually(t, func() bool { return c.router.Status().MapVersion == 2 }, time.Minute, time.Millisecond)
	read()
	require.Equal(t, []int{3, 2, 3}, fs.asked("lease-get"))
	require.Positive(t, c.Stats().Moved)
}
