package client

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// observed records what an observer gets, without the durations, and without requests for the shard map.
type observed struct {
	mu       sync.Mutex
	requests []RequestEvent
	reads    []ReadEvent
	loads    []error
	updates  []UpdateOutcome
}

type observedKey struct{}

func observe(t testing.TB, c *Client) *observed {
	s := new(observed)
	around := func(ended func(error)) func(context.Context, []string) (context.Context, func(error)) {
		return func(ctx context.Context, keys []string) (context.Context, func(error)) {
			return context.WithValue(ctx, observedKey{}, keys), func(err error) {
				s.mu.Lock()
				defer s.mu.Unlock()
				ended(err)
			}
		}
	}
	c.Observe(Observer{
		Request: func(_ context.Context, e RequestEvent) {
			s.mu.Lock()
			defer s.mu.Unlock()
			require.Less(t, e.Duration, time.Hour)
			if e.Duration = 0; e.Command != "lm" {
				s.requests = append(s.requests, e)
			}
		},
		Read: func(_ context.Context, e ReadEvent) {
			s.mu.Lock()
			defer s.mu.Unlock()
			require.Positive(t, e.Duration)
			require.Less(t, e.Duration, time.Hour)
			require.LessOrEqual(t, e.Load, e.Duration)
			e.Duration, e.Load = 0, 0
			s.reads = append(s.reads, e)
		},
		Load:   around(func(err error) { s.loads = append(s.loads, err) }),
		Update: around(func(err error) { s.updates = append(s.updates, OutcomeOf(err)) }),
	})
	return s
}

func TestObserverGetsTheResultOfAGet(t *testing.T) {
	down := errors.New("the database is down")
	for name, c := range map[string]struct {
		lg       []string // the replies
		err      error    // of the loader
		opts     []GetOption
		want     ReadResult
		cause    MissCause
		commands []string
	}{
		"hit":             {lg: []string{va("v", "f0")}, want: ReadHit, commands: []string{"lg"}},
		"negative entry":  {lg: []string{va("", "f2147483648")}, want: ReadHit, commands: []string{"lg"}},
		"stale":           {lg: []string{va("v", "f0", "X", "Z")}, opts: []GetOption{WithStale()}, want: ReadStale, commands: []string{"lg"}},
		"loaded":          {lg: []string{"LE L7 e10000"}, want: ReadLoaded, cause: MissAbsent, commands: []string{"lg", "ls"}},
		"no such row":     {lg: []string{"LE L7 e10000"}, err: ErrNotFound, want: ReadLoaded, cause: MissAbsent, commands: []string{"lg", "la"}},
		"quarantined":     {lg: []string{"QU e100"}, want: ReadLoaded, cause: MissUnconfirmed, commands: []string{"lg"}},
		"failed load":     {lg: []string{"LE L7 e10000"}, err: down, want: ReadFailed, cause: MissAbsent, commands: []string{"lg", "la"}},
		"refreshed":       {lg: []string{va("v", "f0", "t1", "W", "L7", "e10000")}, want: ReadLoaded, cause: MissRefresh, commands: []string{"lg", "ls"}},
		"failed refresh":  {lg: []string{va("v", "f0", "t1", "W", "L7", "e10000")}, err: down, want: ReadHit, commands: []string{"lg", "la"}},
		"another client":  {lg: []string{"WT e10000", va("v", "f0")}, want: ReadShared, cause: MissAbsent, commands: []string{"lg", "lg w"}},
		"no cache":        {lg: []string{hangUp}, want: ReadWithoutCache, cause: MissUnavailable, commands: []string{"lg"}},
		"no cache, no db": {lg: []string{hangUp}, err: down, want: ReadFailed, cause: MissUnavailable, commands: []string{"lg"}},
		"server error":    {lg: []string{"SERVER_ERROR unavailable: stopping"}, want: ReadWithoutCache, cause: MissUnavailable, commands: []string{"lg"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			f.on("lg", c.lg...)
			client := f.client()
			s := observe(t, client)
			l := loads{err: c.err}
			_, _ = client.Get(testCtx(t), "k", l.load, append(c.opts, WithKind("product"))...)
			require.Equal(t, []ReadEvent{{Result: c.want, Cause: c.cause, Kind: "product", Keys: 1}}, s.reads)
			var commands []string
			for _, e := range s.requests {
				commands = append(commands, e.Command)
				require.Equal(t, f.ln.Addr().String(), e.Node)
				require.Equal(t, 1, e.Keys)
				require.Equal(t, c.want == ReadWithoutCache || name == "no cache, no db", e.Err != nil)
			}
			require.Equal(t, c.commands, commands)
			failed := c.err != nil && !errors.Is(c.err, ErrNotFound)
			for _, err := range s.loads {
				require.Equal(t, failed, err != nil)
			}
			require.Len(t, s.loads, l.count())
		})
	}
}

// TestObserverOfSharedLoads: two readers come while the key has as many loads as it may have, which are too old for
// them. Then one of them loads for both.
func TestObserverOfSharedLoads(t *testing.T) {
	f := newFake(t)
	f.on("lg", "QU X")
	c := f.client(func(o *Options) { o.MaxWait = time.Minute })
	s := observe(t, c)
	began, release := make(chan bool, 4), make(chan bool)
	load := func(context.Context, string) (Value, error) {
		began <- true
		<-release
		return Value{}, nil
	}
	var readers sync.WaitGroup
	for n := range 4 {
		readers.Go(func() {
			_, err := c.Get(testCtx(t), "k", load)
			require.NoError(t, err)
		})
		if n < maxLoads {
			<-began
		}
	}
	require.Eventually(t, func() bool { return Waiting(c) == 4 }, time.Minute, time.Millisecond)
	close(release)
	readers.Wait()
	loaded, shared := ReadEvent{Result: ReadLoaded, Keys: 1, Cause: MissUnconfirmed}, ReadEvent{Result: ReadShared, Keys: 1, Cause: MissUnconfirmed}
	require.ElementsMatch(t, []ReadEvent{loaded, loaded, loaded, shared}, s.reads)
	require.Len(t, s.loads, 3)
}

func TestObserverOfGetMulti(t *testing.T) {
	f := newFake(t)
	f.on("lg", va("v", "f0"))
	f.on("lg b", "LE L7 e10000")
	f.on("lg c", "SERVER_ERROR out of order")
	c := f.client()
	s := observe(t, c)
	_, err := c.GetMulti(testCtx(t), []string{"a", "b", "c", "d"}, func(ctx context.Context, keys []string) (map[string]Value, error) {
		require.Equal(t, keys, ctx.Value(observedKey{}))
		return map[string]Value{"b": {}, "c": {}}, nil
	}, WithKind("product"))
	require.NoError(t, err)
	require.ElementsMatch(t, []ReadEvent{
		{Result: ReadHit, Kind: "product", Keys: 2}, {Result: ReadLoaded, Kind: "product", Keys: 1, Cause: MissAbsent},
		{Result: ReadWithoutCache, Kind: "product", Keys: 1, Cause: MissUnavailable},
	}, s.reads)
	require.Equal(t, []error{nil}, s.loads)
	node := f.ln.Addr().String()
	require.Equal(t, []RequestEvent{
		{Command: "lg", Node: node, Keys: 4, Err: &ServerError{Message: "out of order"}},
		{Command: "ls", Node: node, Keys: 1},
	}, s.requests)
}

// TestObserverOfMixedRequests: the fills and releases after a GetMulti travel together, and are told apart.
func TestObserverOfMixedRequests(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client()
	s := observe(t, c)
	_, err := c.GetMulti(testCtx(t), []string{"a", "b", "c"}, func(context.Context, []string) (map[string]Value, error) {
		return map[string]Value{"a": {}, "c": {}}, nil
	})
	require.NoError(t, err)
	node := f.ln.Addr().String()
	require.Equal(t, []RequestEvent{{Command: "lg", Node: node, Keys: 3}, {Command: "ls", Node: node, Keys: 2}, {Command: "la", Node: node, Keys: 1}}, s.requests)
}

// TestObserverOfLists: GetMulti reads many keys by one request to each node.
func TestObserverOfLists(t *testing.T) {
	fs := newFakes(t, 2)
	c := fs.client()
	var keys []string
	for i := range 10 {
		keys = append(keys, fs.key(0, i), fs.key(1, i))
	}
	_, err := c.GetMulti(testCtx(t), keys, nil) // only a node that has replied gets lists
	require.NoError(t, err)
	s := observe(t, c)
	_, err = c.GetMulti(testCtx(t), keys, nil)
	require.NoError(t, err)
	require.Equal(t, []ReadEvent{{Result: ReadHit, Keys: 20}}, s.reads)
	require.ElementsMatch(t, []RequestEvent{{Command: "lease-get", Node: fs.addr(0), Keys: 10}, {Command: "lease-get", Node: fs.addr(1), Keys: 10}}, s.requests)
}

func TestObserverOfAFailedConnection(t *testing.T) {
	refused := errors.New("connection refused")
	f := newFake(t)
	c := f.client(func(o *Options) {
		o.Dial = func(context.Context, string) (net.Conn, error) { return nil, refused }
	})
	s := observe(t, c)
	_, err := c.Get(testCtx(t), "k", (&loads{}).load)
	require.NoError(t, err)
	require.Equal(t, []ReadEvent{{Result: ReadWithoutCache, Keys: 1, Cause: MissUnavailable}}, s.reads)
	require.NotEmpty(t, s.requests)
	for _, e := range s.requests {
		require.ErrorIs(t, e.Err, refused)
		e.Err = nil
		require.Equal(t, RequestEvent{Command: "connect", Node: f.ln.Addr().String()}, e)
	}
}

func TestObserverGetsTheOutcomeOfAnUpdate(t *testing.T) {
	broken := errors.New("broken pipe")
	for name, c := range map[string]struct {
		lw    string
		write error
		want  UpdateOutcome
	}{
		"committed":             {want: UpdateCommitted},
		"rolled back":           {write: RolledBack(broken), want: UpdateRolledBack},
		"fenced":                {write: ErrFenced, want: UpdateFenced},
		"unknown":               {write: broken, want: UpdateUnknown},
		"a mark in another one": {write: &OutcomeUnknownError{Err: RolledBack(broken)}, want: UpdateUnknown},
		"no intent":             {lw: "SERVER_ERROR unavailable: no data directory; nothing was done", want: UpdateNotBegun},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			f.on("lw", "HD L77 e5000")
			if c.lw != "" {
				f.on("lw", c.lw)
			}
			client := f.client()
			s := observe(t, client)
			err := client.Update(testCtx(t), []string{"b", "a"}, func(ctx context.Context, _ Intents) error {
				require.Equal(t, []string{"a", "b"}, ctx.Value(observedKey{}))
				return c.write
			})
			require.Equal(t, c.write == nil && c.lw == "", err == nil)
			require.Equal(t, []UpdateOutcome{c.want}, s.updates, "one for all attempts")
		})
	}
}

func TestObserverSeesPanics(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	f.on("lw", "HD L77 e5000")
	c := f.client()
	s := observe(t, c)
	require.Panics(t, func() {
		_, _ = c.Get(testCtx(t), "k", func(context.Context, string) (Value, error) { panic("a bug") })
	})
	require.Panics(t, func() {
		_, _ = c.GetMulti(testCtx(t), []string{"k"}, func(context.Context, []string) (map[string]Value, error) { panic("a bug") })
	})
	require.Panics(t, func() {
		_ = c.Update(testCtx(t), []string{"k"}, func(context.Context, Intents) error { panic("a bug") })
	})
	require.Equal(t, []error{errNotReturned, errNotReturned}, s.loads)
	require.Equal(t, []UpdateOutcome{UpdateUnknown}, s.updates)
}

// TestSeveralObservers: each gets everything, also one that is added later, and their contexts are nested.
func TestSeveralObservers(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client()
	var order []string
	add := func(name string) {
		c.Observe(Observer{
			Load: func(ctx context.Context, _ []string) (context.Context, func(error)) {
				outer, _ := ctx.Value(observedKey{}).(string)
				order = append(order, "begin "+name)
				return context.WithValue(ctx, observedKey{}, outer+name), func(error) { order = append(order, "end "+name) }
			},
		})
	}
	get := func() (seen string) {
		_, err := c.Get(testCtx(t), "k", func(ctx context.Context, _ string) (Value, error) {
			seen = ctx.Value(observedKey{}).(string)
			return Value{}, nil
		})
		require.NoError(t, err)
		return seen
	}
	add("a")
	require.Equal(t, "a", get())
	c.Observe(Observer{})
	add("b")
	order = nil
	require.Equal(t, "ab", get())
	require.Equal(t, []string{"begin a", "begin b", "end b", "end a"}, order)
}
