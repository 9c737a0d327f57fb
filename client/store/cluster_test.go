package store_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

func startCluster(t testing.TB) *process.Cluster {
	process.NeedsCluster(t)
	node := process.Options{Flags: []string{"--shards", "16"}}
	nodes := process.StartCluster(t, node, node, node)
	nodes.AwaitEven()
	nodes.AwaitVoters()
	return nodes
}

// shop is a program that also uses Update, so that a takeover leaves its shards in doubt.
type shop struct {
	*client.Client
	t      *testing.T
	carts  *store.Store[int, Cart]
	visits *store.Counter[int]
	jobs   *store.Lock[int]
	tokens [ids]uint64
}

const ids = 200 // several in each shard

func newShop(t *testing.T, addr string) *shop {
	c, err := client.New(client.Options{
		Addr: addr, Fencer: fencerFunc(func() error { return nil }), Logger: slog.New(slog.DiscardHandler),
		RetryFor: time.Minute, RequestTimeout: time.Minute, StallTimeout: time.Minute, DialTimeout: time.Minute,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return &shop{
		Client: c, t: t, carts: store.New[int, Cart](c, "cart", time.Hour).MayLose(),
		visits: store.NewCounter[int](c, "visit", time.Hour), jobs: store.NewLock[int](c, "job", time.Minute).MayLose(),
	}
}

func (s *shop) forAll(do func(ctx context.Context, id int) error) {
	var all sync.WaitGroup
	for id := range ids {
		all.Go(func() { assert.NoError(s.t, do(s.t.Context(), id), id) })
	}
	all.Wait()
}

func (s *shop) updatePrice(ctx context.Context, id int) error {
	return s.Update(ctx, []string{fmt.Sprint("price:", id)}, func(context.Context, client.Intents) error { return nil })
}

func (s *shop) readPrice(ctx context.Context, id int) error {
	_, err := s.Get(ctx, fmt.Sprint("price:", id), func(context.Context, string) (client.Value, error) { return client.Value{}, nil })
	return err
}

func (s *shop) runJob(ctx context.Context, id int) error {
	return s.jobs.Do(ctx, id, func(_ context.Context, token uint64) error {
		assert.Greater(s.t, token, s.tokens[id])
		s.tokens[id] = token
		return nil
	})
}

// requireRound stores a new cart and counter for each id, lets misses raise the fences, and finds all values again.
func (s *shop) requireRound(round int) {
	s.forAll(func(ctx context.Context, id int) error {
		_, err := s.carts.Change(ctx, round*ids+id, addItem(id))
		return err
	})
	s.forAll(func(ctx context.Context, id int) error {
		_, err := s.visits.Add(ctx, round*ids+id, 1)
		return errors.Join(err, s.runJob(ctx, id))
	})
	s.forAll(s.readPrice)
	s.forAll(func(ctx context.Context, id int) error {
		cart, cartErr := s.carts.Get(ctx, round*ids+id)
		visits, visitsErr := s.visits.Add(ctx, round*ids+id, 0)
		assert.Equal(s.t, []int{id}, cart.Items)
		assert.EqualValues(s.t, 1, visits)
		return errors.Join(cartErr, visitsErr)
	})
}

func TestValuesSurviveTheFencesAfterAKilledNode(t *testing.T) {
	nodes := startCluster(t)
	s := newShop(t, nodes.Listen(0))
	s.forAll(s.updatePrice)
	s.requireRound(0)

	require.NoError(t, nodes.Nodes[0].Kill())
	require.Eventually(t, func() bool {
		_, err := s.Cluster(t.Context()) // until the client has seen its connections end, a change may have an unknown outcome
		return err == nil
	}, time.Minute, 100*time.Millisecond)
	time.Sleep(500 * time.Millisecond)
	s.requireRound(1)
	require.Positive(t, s.Stats().Fences)
}

func TestACleanRestartWithOpenUpdatesHidesOnlyRows(t *testing.T) {
	process.NeedsCluster(t)
	for _, kind := range []string{"F", "B"} {
		nodes := process.StartCluster(t, process.Options{Flags: []string{"--shards", "1", "--warm-restart", "15m"}})
		addr := nodes.Listen(0)
		require.NoError(t, newShop(t, addr).carts.Set(t.Context(), 1, Cart{[]int{1}}))
		ask(t, addr, "set price:2 0 0 1\r\n5")
		ask(t, addr, "lw price:1 e60000 "+kind)
		require.NoError(t, nodes.Nodes[0].Stop())
		nodes.Start(0)
		addr = nodes.Listen(0)

		c, err := client.New(client.Options{Addr: addr, RequestTimeout: time.Minute}) // it has no Fencer
		require.NoError(t, err)
		carts := store.New[int, Cart](c, "cart", time.Hour).MayLose()
		requireItems(t, carts.Sliding(), 1, 1)
		require.NoError(t, carts.Set(t.Context(), 2, Cart{[]int{2}}))
		require.Regexp(t, "^QU ", ask(t, addr, "lg price:2 v"))
		require.NoError(t, newShop(t, addr).readPrice(t.Context(), 1))
		requireItems(t, carts, 1, 1)
		requireItems(t, carts, 2, 2)
		require.NoError(t, c.Close())
	}
}

func TestRequestsLearnOfAMove(t *testing.T) {
	nodes := startCluster(t)
	s := newShop(t, nodes.Listen(0))
	count := func(ctx context.Context, id int) error {
		_, err := s.visits.Add(ctx, id, 1)
		return err
	}
	s.forAll(count)
	leasectl(t, nodes.Admin(0), "drain", "n2", "--wait")
	require.Regexp(t, "^MV ", ask(t, nodes.Listen(1), "ma visit:1 Plc:store Llc:direct"))
	s.forAll(count)
	require.NoError(t, nodes.Nodes[1].Kill())
	s.forAll(func(ctx context.Context, id int) error {
		sum, _, err := s.visits.Get(ctx, id)
		assert.EqualValues(t, 2, sum)
		return err
	})
}

func leasectl(t *testing.T, admin string, args ...string) string {
	out, err := exec.Command(process.Binary(t, "leasectl"), append([]string{"--server", admin}, args...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func TestAnAbsentCartIsNoCacheMiss(t *testing.T) {
	process.NeedsTime(t)
	node := process.Start(t, process.Options{})
	requireItems(t, newShop(t, node.Listen).carts, 1)
	require.Contains(t, leasectl(t, node.Admin, "status"), " 0 misses")
	require.Eventually(t, func() bool {
		return regexp.MustCompile(`0 +1 +0 +0 +cart:`).MatchString(leasectl(t, node.Admin, "top"))
	}, time.Minute, 500*time.Millisecond)
}

func TestACrawlEvictsNeitherNewCartsNorHotRows(t *testing.T) {
	process.NeedsTime(t)
	s := newShop(t, process.Start(t, process.Options{}).Listen)
	show := func(from, to int) (loads int) {
		for id := from; id < to; id++ {
			_, err := s.Get(t.Context(), fmt.Sprint("product:", id), func(context.Context, string) (client.Value, error) {
				loads++
				return client.Value{Data: make([]byte, 8000)}, nil
			})
			require.NoError(t, err)
		}
		return loads
	}
	for id := range 8000 {
		show(id, id+1)
		show(id, id+1)
	}
	s.forAll(func(ctx context.Context, id int) error { return s.carts.Set(ctx, id, Cart{[]int{id}}) })
	show(10_000, 12_000)
	for id := range ids {
		requireItems(t, s.carts, id, id)
	}
	require.Zero(t, show(7900, 8000))
}
