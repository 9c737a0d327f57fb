package retain_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clientotel"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/clienttls"
	"github.com/leasecache/leasecache/client/pagecache"
	"github.com/leasecache/leasecache/client/sqlfence/migrations"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/certs"
)

// memory is a cache in simulated time, which stands still during buffers.reuse.
type memory struct {
	*buffers
	ctx      context.Context
	server   *clienttest.Cache
	c, other *client.Client
}

var quiet = slog.New(slog.DiscardHandler)

func newMemory(b *buffers) *memory {
	m := &memory{buffers: b, ctx: b.t.Context(), server: clienttest.Start(b.t)}
	m.c = m.server.Client(client.Options{Logger: quiet})
	m.other = m.server.Client(client.Options{})
	require.NoError(b.t, m.c.Ready(m.ctx))
	return m
}

// hurried returns a context that ends long before slowly has returned.
func (m *memory) hurried() context.Context {
	ctx, cancel := context.WithTimeout(m.ctx, 100*time.Millisecond)
	m.t.Cleanup(cancel)
	return ctx
}

func slowly() { time.Sleep(time.Second) }

// echo is a loader whose value is its key.
func echo(_ context.Context, key string) (client.Value, error) {
	return client.Value{Data: []byte(key)}, nil
}

func echoID(_ context.Context, id string) (string, error) { return id, nil }

func noWrite(context.Context, client.Intents) error { return nil }

func (m *memory) fill(keys ...string) {
	for _, key := range keys {
		_, err := m.other.Get(m.ctx, key, echo)
		require.NoError(m.t, err)
	}
}

// requireCached takes the empty value for none.
func (m *memory) requireCached(key, value string) {
	m.t.Helper()
	found, err := m.other.Peek(m.ctx, key)
	require.NoError(m.t, err)
	require.Equal(m.t, value, string(found.Value), key)
}

// leaveSharedLoad lets a read begin a slow load and time out, while a second one waits for that load, and then runs its own.
func (m *memory) leaveSharedLoad(read func(ctx context.Context, text func(string) string) error) {
	m.server.SetFaults(clienttest.Faults{Delay: 2 * time.Millisecond})
	defer m.server.SetFaults(clienttest.Faults{})
	loads := m.c.Stats().Loads
	var second sync.WaitGroup
	second.Go(func() {
		time.Sleep(time.Millisecond)
		assert.NoError(m.t, read(m.ctx, kept))
	})
	assert.ErrorIs(m.t, read(m.hurried(), m.lend), context.DeadlineExceeded)
	m.reuse()
	second.Wait()
	require.Equal(m.t, loads+2, m.c.Stats().Loads)
}

func options(m *memory) {
	c := m.server.Client(client.Options{Namespace: m.lend("shop:"), Username: m.lend("ann"), Password: m.lend("secret")})
	unused, err := client.New(client.Options{Addr: m.lend("cache1:11211"), Addrs: []string{m.lend("cache2:11211")}})
	require.NoError(m.t, err)
	defer unused.Close()
	dir := m.t.TempDir()
	_, err = certs.NewAuthority(dir)
	require.NoError(m.t, err)
	dial, err := clienttls.FromDir(m.lend(dir))
	require.NoError(m.t, err)
	migration := migrations.Table(m.lend("postgres")) + migrations.File(m.lend("postgres"), m.lend("cluster-1"), 1)
	shard := client.ClusterInfo{Shards: 1}.Shard(m.lend("key"))
	m.reuse()
	require.NotNil(m.t, dial)
	require.Contains(m.t, migration, "cluster-1")
	require.Zero(m.t, shard)
	_, err = c.Get(m.ctx, "key", echo)
	require.NoError(m.t, err)
	m.requireCached("shop:key", "key")
}

func sharedLoad(m *memory) {
	m.leaveSharedLoad(func(ctx context.Context, text func(string) string) error {
		_, err := m.c.Get(ctx, text("key"), func(ctx context.Context, key string) (client.Value, error) {
			if slowly(); ctx.Err() != nil {
				return client.Value{}, ctx.Err()
			}
			return echo(ctx, key)
		})
		return err
	})
	m.requireCached("key", "key")

	tagged, err := m.c.Get(m.ctx, "tagged", func(context.Context, string) (client.Value, error) {
		return client.Value{Tags: []string{m.lend("tag")}}, nil
	})
	require.NoError(m.t, err)
	m.reuse()
	require.Equal(m.t, []string{"tag"}, tagged.Tags, "each reader of the load gets these")
}

func parkedRequest(m *memory) {
	held, err := m.other.GetWithLease(m.ctx, "key", client.LeaseOptions{})
	require.NoError(m.t, err)
	_, err = m.c.Get(m.hurried(), m.lend("key"), echo)
	require.ErrorIs(m.t, err, context.DeadlineExceeded)
	m.reuse()
	require.NoError(m.t, m.other.GiveBack(m.ctx, held.Lease))
	synctest.Wait()
	m.requireNoLease("key")
}

func (m *memory) requireNoLease(keys ...string) {
	m.t.Helper()
	for _, key := range keys {
		found, err := m.other.GetWithLease(m.ctx, key, client.LeaseOptions{})
		require.NoError(m.t, err)
		require.Equal(m.t, client.Leased, found.Status, key)
	}
}

func lateLeases(m *memory) {
	m.server.SetFaults(clienttest.Faults{Delay: 200 * time.Millisecond})
	keys := []string{"a", "b", "c", "d", "e"}
	var lent []string
	for _, key := range keys {
		lent = append(lent, m.lend(key))
	}
	found, err := m.c.GetMulti(m.hurried(), lent, func(context.Context, []string) (map[string]client.Value, error) {
		return map[string]client.Value{"a": {Tags: []string{m.lend("tag")}}}, nil
	})
	require.NoError(m.t, err)
	tags := found["a"].Value.Tags
	m.overwrite() // the unanswered request refers to its keys, but only for their lengths
	require.Equal(m.t, []string{"tag"}, tags)
	time.Sleep(2 * time.Second)
	m.server.SetFaults(clienttest.Faults{})
	m.requireNoLease(keys...)
}

func lease(m *memory) {
	filled, err := m.c.GetWithLease(m.ctx, m.lend("filled"), client.LeaseOptions{})
	require.NoError(m.t, err)
	released, err := m.c.GetWithLease(m.ctx, m.lend("released"), client.LeaseOptions{Wait: time.Second})
	require.NoError(m.t, err)
	m.reuse()
	require.Equal(m.t, []string{"filled", "released"}, []string{filled.Lease.Key, released.Lease.Key})

	m.server.SetFaults(clienttest.Faults{Delay: 200 * time.Millisecond})
	fill := client.FillOptions{Tags: []string{m.lend("tag")}}
	err = m.c.SetIfLeaseValid(m.hurried(), m.lend("filled"), []byte("value"), filled.Lease, fill)
	require.ErrorIs(m.t, err, context.DeadlineExceeded)
	err = m.c.GiveBack(m.hurried(), client.Lease{Key: m.lend("released"), Token: released.Lease.Token})
	require.ErrorIs(m.t, err, context.DeadlineExceeded)
	_, err = m.c.Peek(m.hurried(), m.lend("filled"))
	require.ErrorIs(m.t, err, context.DeadlineExceeded)
	m.reuse()
	slowly()
	m.server.SetFaults(clienttest.Faults{})
	m.requireCached("filled", "value")
	m.requireNoLease("released")
}

type slowFencer struct{}

func (slowFencer) Fence(context.Context, string, uint32, uint64) error {
	slowly()
	return nil
}

func slowFence(m *memory) {
	_, err := m.other.BeginIntent(m.ctx, "key", client.IntentOptions{})
	require.NoError(m.t, err)
	m.server.Advance(time.Minute)
	c := m.server.Client(client.Options{Fencer: slowFencer{}})
	found, err := c.GetWithLease(m.ctx, "key", client.LeaseOptions{CanFence: true})
	require.NoError(m.t, err)
	require.True(m.t, found.Lease.Doubt)
	found.Lease.Key = m.lend("key")
	require.ErrorIs(m.t, c.FenceSource(m.hurried(), found.Lease), context.DeadlineExceeded)
	found.Lease.Key = ""
	require.NoError(m.t, c.ReportFence(m.ctx, m.lend("key"), 1))
	m.reuse()
	time.Sleep(2 * time.Second)
	state, err := c.Peek(m.ctx, "key")
	require.NoError(m.t, err)
	require.False(m.t, state.InDoubt, "the fence was reported")
}

func statistics(m *memory) {
	spans := tracetest.NewSpanRecorder()
	provider := trace.NewTracerProvider(trace.WithSpanProcessor(spans))
	clientotel.Observe(m.c, clientotel.Options{
		TracerProvider: provider, Attributes: []attribute.KeyValue{attribute.String(m.lend("shop"), m.lend("acme"))},
	})
	kind := client.WithKind(m.lend("product"))
	m.reuse()
	ctx, span := provider.Tracer("test").Start(m.ctx, "request")
	defer span.End()
	_, err := m.c.Get(ctx, "key", echo, kind)
	require.NoError(m.t, err)
	require.Contains(m.t, m.c.Stats().Kinds, "product")
	require.Contains(m.t, spans.Ended()[0].Attributes(), attribute.String("shop", "acme"))
}

func freshness(m *memory) {
	reports := make(chan string, 2)
	m.c.Observe(client.Observer{Freshness: func(_ context.Context, key string, staleFor time.Duration) {
		reports <- fmt.Sprint(key, " ", staleFor)
	}})
	m.fill("key")
	rows := cache.New(m.c, "row", func(ctx context.Context, id string) (string, error) {
		slowly()
		return id, nil
	})
	_, err := rows.Get(m.ctx, "id")
	require.NoError(m.t, err)
	m.c.CheckFreshness(client.FreshnessOptions{Share: 1, Pause: time.Millisecond})

	slowly()
	_, err = m.c.Get(m.ctx, m.lend("key"), func(ctx context.Context, key string) (client.Value, error) {
		slowly()
		return echo(ctx, key)
	})
	require.NoError(m.t, err)
	m.reuse()

	time.Sleep(2 * time.Second)
	_, err = rows.Get(m.ctx, m.lend("id"))
	require.NoError(m.t, err)
	m.reuse()
	time.Sleep(2 * time.Second)
	require.Len(m.t, reports, 2)
	require.Equal(m.t, []string{"key 0s", "row:id 0s"}, []string{<-reports, <-reports})
}

func outage(m *memory) {
	rows := cache.New(m.c, "row", echoID)
	keys := []string{"plain", "stale", "row:id"}
	m.fill(keys...)
	m.server.SetFaults(clienttest.Faults{Away: true})
	failure, _ := errors.AsType[*client.InvalidateError](m.c.Invalidate(m.hurried(), m.lend("plain")))
	errs := []error{
		m.c.InvalidateStale(m.hurried(), time.Second, m.lend("stale")),
		m.c.InvalidateTag(m.hurried(), m.lend("tag")),
		m.c.FlushPrefix(m.hurried(), m.lend("prefix")),
		rows.Invalidate(m.hurried(), m.lend("id")),
		rows.InvalidateTag(m.hurried(), m.lend("tag")),
	}
	m.reuse()
	require.NotContains(m.t, errs, nil)
	require.Contains(m.t, failure.Failed, "plain")
	m.server.SetFaults(clienttest.Faults{})
	time.Sleep(5 * time.Second)
	for _, key := range keys {
		m.requireCached(key, "")
	}
}

// announcing is a write function whose announced keys get intents, as with a fence.
func announcing(announce func(context.Context) error) client.WriteFunc {
	return func(ctx context.Context, in client.Intents) error {
		in.AcceptAnnounced()
		if err := announce(ctx); err != nil {
			return err
		}
		_, err := in.OpenAnnounced(ctx)
		return err
	}
}

func (m *memory) fillWithTag(key, tag string) {
	_, err := m.other.Get(m.ctx, key, func(context.Context, string) (client.Value, error) {
		return client.Value{Data: []byte("value"), Tags: []string{tag}}, nil
	})
	require.NoError(m.t, err)
}

func update(m *memory) {
	var observed []string // as a span keeps them
	m.c.Observe(client.Observer{Update: func(ctx context.Context, keys []string) (context.Context, func(error)) {
		observed = append(observed, keys...)
		return ctx, func(error) {}
	}})
	m.fill("given", "announced")
	m.fillWithTag("tagged", "tag")
	tags := client.WithTags(m.lend("tag"))
	m.reuse()
	err := m.c.Update(m.ctx, []string{"given"}, announcing(func(ctx context.Context) error {
		defer m.reuse()
		return client.Announce(ctx, m.lend("announced"))
	}), tags)
	require.NoError(m.t, err)
	for _, key := range []string{"given", "announced", "tagged"} {
		m.requireCached(key, "")
	}

	require.NoError(m.t, m.c.UpdateTags(m.ctx, []string{m.lend("tag")}, []string{m.lend("second")}, noWrite))
	err = m.c.Update(m.ctx, []string{m.lend("third")}, func(context.Context, client.Intents) error { return errors.New("no reply") })
	m.reuse()
	unknown, _ := errors.AsType[*client.OutcomeUnknownError](err)
	require.Equal(m.t, []string{"third"}, unknown.Keys)
	require.Equal(m.t, []string{"given", "second", "third"}, observed)
}

func intent(m *memory) {
	for _, end := range []func(context.Context, client.Intent) error{m.c.CommitIntent, m.c.AbortIntent} {
		open, err := m.c.BeginIntent(m.ctx, m.lend("key"), client.IntentOptions{})
		require.NoError(m.t, err)
		all, err := client.NewIntents(client.Intent{Key: m.lend("key"), Cluster: m.lend("cluster")})
		require.NoError(m.t, err)
		require.NoError(m.t, end(m.ctx, client.Intent{Key: m.lend("key"), Token: open.Token}))
		m.reuse()
		require.Equal(m.t, []string{"key", "key", "cluster"}, []string{open.Key, all.All()[0].Key, all.Cluster()})
	}
}

func typedLoads(m *memory) {
	type name string
	type private struct{ names [1]name }
	type filter struct{ Name *string }
	typedLoad(m, "text", func(s string) string { return s }, func(id string) string { return id })
	typedLoad(m, "named", func(s string) name { return name(s) }, func(id name) string { return string(id) })
	typedLoad(m, "private", func(s string) private { return private{[1]name{name(s)}} }, func(id private) string { return string(id.names[0]) })
	typedLoad(m, "optional", func(s string) filter { return filter{&s} }, func(id filter) string { return *id.Name })
}

func typedLoad[K comparable](m *memory, kind string, idOf func(string) K, textOf func(K) string) {
	rows := cache.New(m.c, kind, func(_ context.Context, id K) ([]byte, error) {
		slowly()
		return []byte(textOf(id)), nil
	})
	m.leaveSharedLoad(func(ctx context.Context, text func(string) string) error {
		_, err := rows.Get(ctx, idOf(text("id")))
		return err
	})
	m.requireCached(kind+":id", "id")
}

func abandonedBatch(m *memory) {
	loaded := make(chan string, 1)
	rows := cache.NewBatch(m.c, m.lend("row"), func(_ context.Context, ids []string) (map[string]int, error) {
		slowly()
		loaded <- fmt.Sprint(ids)
		return nil, nil
	})
	_, err := rows.GetMany(m.hurried(), []string{m.lend("a"), m.lend("b")})
	require.ErrorIs(m.t, err, context.DeadlineExceeded)
	m.reuse()
	require.Equal(m.t, "[a b]", <-loaded)

	require.ErrorIs(m.t, rows.Warm(m.hurried(), []string{m.lend("c")}, 100), context.DeadlineExceeded)
	m.reuse()
	require.Equal(m.t, "[c]", <-loaded)
}

func copies(m *memory) {
	type row struct{ Tenant, secret string }
	allowLoss := cache.AllowLoss(m.lend("secret"))
	m.reuse()
	rows := cache.New(m.c, m.lend("row"), func(ctx context.Context, _ string) (row, error) {
		return row{cache.TenantOf(ctx), "lost"}, nil
	}, cache.Near(), allowLoss)
	for _, tenant := range []string{"acme", "ann@example.com"} {
		view := rows.Tenant(m.lend(tenant))
		key := view.Key(m.lend("id"))
		byID := cache.ByID([]string{m.lend("row")}, func(row string) int { return len(row) })
		require.Contains(m.t, byID, 3)
		m.reuse()
		hits := m.c.Stats().CopyHits
		for range 6 {
			got, err := view.Get(m.ctx, m.lend("id"))
			require.NoError(m.t, err)
			m.reuse()
			require.Equal(m.t, tenant, got.Tenant)
			synctest.Wait()
		}
		require.Greater(m.t, m.c.Stats().CopyHits, hits)
		m.requireCached(key, fmt.Sprintf(`{"Tenant":%q}`, tenant))
	}
	require.Contains(m.t, m.c.Stats().Kinds, "row")
}

func typedUpdate(m *memory) {
	rows := cache.New(m.c, "row", echoID)
	m.fill("row:given", "row:also", "row:announced")
	m.fillWithTag("row:tagged", "tag")
	m.fillWithTag("row:second", "second")
	also, tag := rows.Also(m.lend("also")), rows.Tag(m.lend("tag"))
	m.reuse()
	err := rows.Update(m.ctx, "given", announcing(func(ctx context.Context) error {
		defer m.reuse()
		return rows.Announce(ctx, m.lend("announced"))
	}), also, tag)
	require.NoError(m.t, err)
	require.NoError(m.t, rows.Update(m.ctx, m.lend("given"), noWrite))
	require.NoError(m.t, rows.UpdateTag(m.ctx, m.lend("second"), noWrite))
	m.reuse()
	for _, id := range []string{"given", "also", "announced", "tagged", "second"} {
		m.requireCached("row:"+id, "")
	}
}

func generations(m *memory) {
	groups := cache.NewGenerations(m.c, m.lend("group")).Tenant(m.lend("acme"))
	m.reuse()
	rows := cache.New(m.c, "row", echoID).DependsOn(groups, func(id string) []string { return []string{id} })
	names := []string{"given", "also", "announced", "invalidated"}
	for _, name := range names {
		_, err := rows.Get(m.ctx, m.lend(name))
		require.NoError(m.t, err)
		m.reuse()
		found, err := m.c.Peek(m.ctx, "group@acme:"+name)
		require.NoError(m.t, err)
		require.Equal(m.t, client.Hit, found.Status)
	}
	also := groups.Also(m.lend("also"))
	m.reuse()
	require.NoError(m.t, groups.Update(m.ctx, m.lend("given"), announcing(func(ctx context.Context) error {
		defer m.reuse()
		return groups.Announce(ctx, m.lend("announced"))
	}), also))
	require.NoError(m.t, groups.Invalidate(m.ctx, m.lend("invalidated")))
	m.reuse()
	for _, name := range names {
		m.requireCached("group@acme:"+name, "")
	}
}

func stores(m *memory) {
	carts := store.New[string, string](m.c, m.lend("cart"), time.Hour).Tenant(m.lend("acme"))
	m.reuse()
	require.NoError(m.t, carts.Set(m.ctx, m.lend("ann"), m.lend("pen")))
	require.NoError(m.t, carts.Add(m.ctx, m.lend("bob"), m.lend("ink")))
	m.reuse()
	changed, err := carts.Change(m.ctx, m.lend("ann"), func(cart *string) error {
		*cart += "s"
		return nil
	})
	require.NoError(m.t, err)
	got, err := carts.Get(m.ctx, m.lend("ann"))
	require.NoError(m.t, err)
	taken, err := carts.Take(m.ctx, m.lend("bob"))
	require.NoError(m.t, err)
	require.NoError(m.t, carts.Delete(m.ctx, m.lend("bob")))
	m.reuse()
	require.Equal(m.t, []string{"pens", "pens", "ink"}, []string{changed, got, taken})
	m.requireCached("cart@acme:ann", `"pens"`)
	require.Contains(m.t, m.c.Stats().Stores, "cart")
}

func counters(m *memory) {
	logins := store.NewCounter[string](m.c, m.lend("login"), time.Hour).Tenant(m.lend("acme"))
	m.reuse()
	_, err := logins.Add(m.ctx, m.lend("ann"), 1)
	require.NoError(m.t, err)
	_, _, err = logins.Increment(m.ctx, m.lend("ann"), 2)
	require.NoError(m.t, err)
	_, _, err = logins.Get(m.ctx, m.lend("ann"))
	require.NoError(m.t, err)
	require.NoError(m.t, logins.Delete(m.ctx, m.lend("bob")))
	m.reuse()
	m.requireCached("login@acme:ann", "3")
}

func locks(m *memory) {
	jobs := store.NewLock[string](m.c, m.lend("job"), time.Hour).Tenant(m.lend("acme"))
	m.reuse()
	work := func(context.Context, uint64) error { return nil }
	m.server.SetFaults(clienttest.Faults{Delay: 200 * time.Millisecond})
	require.ErrorIs(m.t, jobs.Do(m.hurried(), m.lend("first"), work), context.DeadlineExceeded)
	require.ErrorIs(m.t, jobs.TryDo(m.hurried(), m.lend("second"), work), context.DeadlineExceeded)
	m.reuse()
	time.Sleep(5 * time.Second)
	m.server.SetFaults(clienttest.Faults{})
	for _, id := range []string{"first", "second"} {
		require.NoError(m.t, jobs.TryDo(m.ctx, id, work), "the abandoned lock was freed")
	}
}

func page(m *memory) {
	rows := cache.New(m.c, "row", echoID, cache.Near())
	h := pagecache.Handler(m.c, m.lend("page"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		row, err := rows.Get(r.Context(), r.Header.Get("Language"))
		assert.NoError(m.t, err)
		w.Header().Set("Content-Language", r.Header.Get("Language"))
		fmt.Fprint(w, row)
	}), pagecache.Options{Vary: []string{m.lend("Language")}, Version: m.lend("v1")})
	m.reuse()
	serve := func() (status string) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Host, r.URL.Path = m.lend("shop.example"), m.lend("/")
		r.Header.Set("Language", m.lend("en"))
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		require.Equal(m.t, []string{"en", "en"}, []string{w.Body.String(), w.Header().Get("Content-Language")})
		return w.Header().Get("Cache-Status")
	}
	var status string
	for range 6 {
		status = serve()
		m.reuse()
		synctest.Wait()
	}
	require.Equal(m.t, "Leasecache; hit", status)
	require.Contains(m.t, m.c.Stats().Kinds, "page")
}
