package fencing_test

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
)

// promised is how long after a failover a read may return a lost row.
const promised = 2 * time.Second

// primary is a database in which all rows have the same price. It is also its Fencer.
type primary struct {
	mu sync.Mutex
	state
	probes, checks, loads int
	probeEnds             []error // the state of each probe's context at its end
}

// state is what a test may change.
type state struct {
	price      int
	sign       uint64
	instance   string
	probeTakes time.Duration
	probeErr   error
	fenceErr   error
}

func newPrimary() *primary {
	return &primary{state: state{price: 200, sign: 1, instance: "first", probeTakes: time.Millisecond}}
}

func (p *primary) with(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

// failOver loses the last change of all rows.
func (p *primary) failOver() { p.with(func() { p.price, p.sign = p.price-100, p.sign+1 }) }

// count returns one of the counters, and resets it.
func (p *primary) count(counter *int) (n int) {
	p.with(func() { n, *counter = *counter, 0 })
	return n
}

func (*primary) Fence(context.Context, string, uint32, uint64) error { return nil }
func (*primary) Identity(context.Context) (string, error)            { return "shop", nil }

func (p *primary) Installed(context.Context, string, uint32) (err error) {
	p.with(func() { err, p.checks = p.fenceErr, p.checks+1 })
	return err
}

func (p *primary) Instance(context.Context) (id string, _ error) {
	p.with(func() { id = p.instance })
	return id, nil
}

func (p *primary) History(ctx context.Context) (uint64, error) {
	var then state
	p.with(func() { then, p.probes = p.state, p.probes+1 })
	err := nap.Sleep(ctx, then.probeTakes)
	p.with(func() { p.probeEnds = append(p.probeEnds, err) })
	return then.sign, errors.Join(err, then.probeErr)
}

func (p *primary) load(context.Context, int) (price int, _ error) {
	p.with(func() { price, p.loads = p.price, p.loads+1 })
	return price, nil
}

// shop is a strict program that caches the prices.
type shop struct {
	*client.Client
	t      *testing.T
	prices *cache.Cache[int, int]
	log    process.Output
}

var ids = []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20}

func newShop(t *testing.T, server *clienttest.Cache, db *primary, o client.Options, options ...cache.Option) *shop {
	s := &shop{t: t}
	o.Fencer, o.Strict, o.Logger = db, true, slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	s.Client = server.Client(o)
	s.prices = cache.New(s.Client, "price", db.load, options...)
	return s
}

// withShop runs a test in a bubble, with a program that has cached all prices.
func withShop(t *testing.T, test func(t *testing.T, s *shop, db *primary, server *clienttest.Cache), options ...cache.Option) {
	bubble.Test(t, func(t *testing.T) {
		db, server := newPrimary(), clienttest.Start(t)
		s := newShop(t, server, db, client.Options{}, options...)
		s.readFor(3 * time.Second)
		require.Equal(t, len(ids), db.count(&db.loads))
		test(t, s, db, server)
	})
}

// read returns the highest price.
func (s *shop) read() int {
	highest := math.MinInt
	for _, id := range ids {
		price, err := s.prices.Get(s.t.Context(), id)
		require.NoError(s.t, err)
		highest = max(highest, price)
	}
	return highest
}

// readFor reads four times a second, and returns the longest round.
func (s *shop) readFor(length time.Duration) (longest time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		began := time.Now()
		s.read()
		longest = max(longest, time.Since(began))
	}
	return longest
}

// requireCached checks the prices, and that they are hits again after a short time.
func (s *shop) requireCached(db *primary, price int) {
	s.t.Helper()
	require.Equal(s.t, price, s.read())
	s.readFor(time.Second)
	db.count(&db.loads)
	require.Equal(s.t, price, s.read())
	require.Zero(s.t, db.count(&db.loads))
}

// 1 Rows are cached. 2 A failover loses them. 3 A program reads, which was busy, quiet or idle meanwhile.
func TestSchedule_H19_NoLostRowAfterTwoSeconds(t *testing.T) {
	for name, options := range map[string][]cache.Option{"plain": nil, "near": {cache.Near()}} {
		for use, pass := range map[string]func(*shop, *primary){
			"busy": func(s *shop, db *primary) {
				db.failOver()
				s.readFor(promised - time.Second/10)
			},
			"quiet": func(_ *shop, db *primary) {
				time.Sleep(30 * time.Second)
				db.failOver()
				time.Sleep(promised)
			},
			"idle": func(_ *shop, db *primary) {
				time.Sleep(2 * time.Minute)
				db.failOver()
				db.with(func() { db.probeTakes = 350 * time.Millisecond })
			},
		} {
			t.Run(name+"/"+use, func(t *testing.T) {
				withShop(t, func(t *testing.T, s *shop, db *primary, _ *clienttest.Cache) {
					sessions := store.New[string, string](s.Client, "session", time.Hour).MayLose()
					require.NoError(t, sessions.Set(t.Context(), "ann", "logged in"))
					pass(s, db)
					s.requireCached(db, 100)
					session, err := sessions.Get(t.Context(), "ann")
					require.NoError(t, err)
					require.Equal(t, "logged in", session)
					require.Equal(t, map[string]uint64{"failover": 1}, s.Stats().Warnings)
					require.Equal(t, 1, strings.Count(s.log.String(), "\n"), "%s", &s.log)
				}, options...)
			})
		}
	}
}

// 1 Rows are cached. 2 A failover loses them. 3 A new program reads them all at once, and so names the sign only in a list.
func TestSchedule_H19_GetManyGetsNoLostRow(t *testing.T) {
	withShop(t, func(t *testing.T, old *shop, db *primary, server *clienttest.Cache) {
		require.NoError(t, old.Close())
		db.failOver()
		s := newShop(t, server, db, client.Options{})
		for range 2 {
			db.count(&db.loads)
			prices, err := s.prices.GetMany(t.Context(), ids)
			require.NoError(t, err)
			for _, id := range ids {
				require.Equal(t, 100, prices[id])
			}
		}
		require.Zero(t, db.count(&db.loads))
	})
}

// 1 A program starts while its probes fail, and takes copies without a sign. 2 Its first sign is that of the next history.
func TestSchedule_H19_AProgramStartsWithoutASign(t *testing.T) {
	withShop(t, func(t *testing.T, old *shop, db *primary, server *clienttest.Cache) {
		require.NoError(t, old.Close())
		db.with(func() { db.probeErr = errors.New("connection refused") })
		s := newShop(t, server, db, client.Options{}, cache.Near())
		s.readFor(5 * time.Second)
		db.failOver()
		db.with(func() { db.probeErr = nil })
		s.readFor(promised - time.Second/10)
		s.requireCached(db, 100)
	})
}

// 1 Rows are cached. 2 A backup from before the fence's installation is restored. 3 A new program reads, and may not fill.
func TestSchedule_H19_AProgramWithoutAFenceGetsNoLostRow(t *testing.T) {
	withShop(t, func(t *testing.T, old *shop, db *primary, server *clienttest.Cache) {
		require.NoError(t, old.Close())
		db.with(func() { db.fenceErr = errors.New("no rows") })
		prices := func() map[int]int {
			c := server.Client(client.Options{Fencer: db, Logger: slog.New(slog.DiscardHandler)})
			found, err := cache.New(c, "price", db.load).GetMany(t.Context(), ids)
			require.NoError(t, err)
			require.NotContains(t, c.Stats().Warnings, "refused sign")
			return found
		}
		require.Equal(t, 200, prices()[1])
		require.Zero(t, db.count(&db.loads), "the hits of the same history go on")
		db.failOver()
		for _, price := range prices() {
			require.Equal(t, 100, price)
		}
	})
}

func TestProbesFollowTheUseOfAClient(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop, db *primary, server *clienttest.Cache) {
		db.count(&db.probes)
		db.count(&db.checks)
		require.Zero(t, s.readFor(time.Minute), "no read waits for a probe")
		require.InDelta(t, 62, db.count(&db.probes), 2)
		require.InDelta(t, 3, db.count(&db.checks), 1)

		time.Sleep(time.Hour)
		require.InDelta(t, 62, db.count(&db.probes), 2, "they end a minute after the last read")
		require.LessOrEqual(t, db.count(&db.checks), 1)

		newShop(t, server, db, client.Options{})
		time.Sleep(time.Hour)
		require.Zero(t, db.count(&db.probes)+db.count(&db.checks))
	})
}

func TestANewSignRepeatsTheCheckOfTheFence(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop, db *primary, _ *clienttest.Cache) {
		db.count(&db.checks)
		db.failOver()
		s.readFor(promised)
		require.Equal(t, 1, db.count(&db.checks))
	})
}

type tenantKey struct{}

// hooked is a primary whose pool wants a tenant. It counts the probes that have none, or that have a label of the request.
type hooked struct {
	*primary
	wrong *atomic.Int32
}

func (h hooked) History(ctx context.Context) (uint64, error) {
	if _, isLabelled := pprof.Label(ctx, "request"); isLabelled || ctx.Value(tenantKey{}) == nil {
		h.wrong.Add(1)
	}
	return h.primary.History(ctx)
}

func TestEachProbeHasTheValuesOfAReader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db := hooked{newPrimary(), new(atomic.Int32)}
		prices := cache.New(clienttest.New(t, db), "price", db.load)
		for range 3 {
			ctx, cancel := context.WithCancel(pprof.WithLabels(context.WithValue(t.Context(), tenantKey{}, "acme"), pprof.Labels("request", "7")))
			_, err := prices.Get(ctx, 1)
			cancel()
			require.NoError(t, err)
			time.Sleep(12 * time.Second)
		}
		require.Greater(t, db.count(&db.probes), 30)
		require.Zero(t, db.wrong.Load())
		db.with(func() { require.NotContains(t, db.probeEnds, context.Canceled) })
	})
}

func TestHitsGoOnDuringAnOutage(t *testing.T) {
	for name, outage := range map[string]state{"refused": {probeErr: errors.New("connection refused")}, "silent": {probeTakes: time.Hour}} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(t *testing.T, s *shop, db *primary, _ *clienttest.Cache) {
				db.with(func() { db.probeErr, db.probeTakes = outage.probeErr, outage.probeTakes })
				require.Zero(t, s.readFor(3*time.Minute))
				require.Zero(t, db.count(&db.loads))
				require.Contains(t, s.log.String(), "does not tell its history", "the other checks succeed")

				db.failOver()
				db.with(func() { db.probeErr, db.probeTakes = nil, time.Millisecond })
				s.readFor(promised - time.Second/10)
				s.requireCached(db, 100)
			})
		})
	}
}

// A driver may need some seconds to give up on a dead host, in each probe.
func TestASlowProbeGetsMoreTime(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop, db *primary, _ *clienttest.Cache) {
		db.with(func() { db.probeTakes = 6 * time.Second })
		db.failOver()
		s.readFor(15 * time.Second)
		s.requireCached(db, 100)
	})
}

// 1 A probe begins at the old primary, and is slow. 2 A later probe finds the new one. 3 The first brings the former sign back.
func TestSchedule_H19_ALateAnswerIsIgnored(t *testing.T) {
	withShop(t, func(t *testing.T, old *shop, db *primary, server *clienttest.Cache) {
		require.NoError(t, old.Close())
		s := &shop{t: t, Client: server.Client(client.Options{Fencer: deaf{db}, Logger: slog.New(slog.DiscardHandler)})}
		s.prices = cache.New(s.Client, "price", db.load)
		s.readFor(3 * time.Second)
		db.with(func() { db.probeTakes = 3 * time.Second })
		s.readFor(time.Second)
		db.failOver()
		db.with(func() { db.probeTakes = time.Millisecond })
		s.readFor(10 * time.Second)
		require.Equal(t, map[string]uint64{"failover": 1}, s.Stats().Warnings)
	})
}

// deaf is a primary whose probes ignore their context.
type deaf struct{ *primary }

func (d deaf) History(ctx context.Context) (uint64, error) {
	return d.primary.History(context.WithoutCancel(ctx))
}

func TestAServerWithoutASignIsAskedRarely(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db := newPrimary()
		db.sign = 0
		s := newShop(t, clienttest.Start(t), db, client.Options{})
		for range 120 {
			s.read()
			time.Sleep(10 * time.Second)
		}
		require.Less(t, db.count(&db.probes), 15)
		require.Empty(t, s.log.String())
	})
}

func TestAServerThatHasToldASignIsAskedOn(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop, db *primary, _ *clienttest.Cache) {
		db.with(func() { db.sign = 0 })
		s.readFor(time.Minute)
		require.Zero(t, db.count(&db.loads))
		db.with(func() { db.sign, db.price = 2, 100 })
		s.readFor(promised - time.Second/10)
		s.requireCached(db, 100)
	})
}

func TestIgnoreFailovers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db := newPrimary()
		s := newShop(t, clienttest.Start(t), db, client.Options{IgnoreFailovers: true})
		s.read()
		db.with(func() { db.sign++ })
		s.readFor(time.Minute)
		require.Equal(t, len(ids), db.count(&db.loads))
		require.Zero(t, db.count(&db.probes))
	})
}

func TestASignThatKeepsChangingCausesNoStorm(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop, db *primary, _ *clienttest.Cache) {
		for range 50 {
			db.failOver()
			s.readFor(promised - time.Second/10)
			require.Equal(t, db.price, s.read())
		}
		require.Less(t, int(s.Stats().Fills), 10*len(ids))
		require.Contains(t, s.log.String(), "the sign keeps changing")
		require.Less(t, strings.Count(s.log.String(), "\n"), 15)
	})
}

func TestAnOldPrimaryLivesOn(t *testing.T) {
	withShop(t, func(t *testing.T, old *shop, _ *primary, server *clienttest.Cache) {
		db := newPrimary()
		db.failOver()
		s := newShop(t, server, db, client.Options{})
		for range 30 {
			require.Equal(t, 100, s.read())
			require.Equal(t, 200, old.read())
			time.Sleep(time.Second)
		}
		require.Equal(t, len(ids), db.count(&db.loads), "the new primary keeps the cache")
		require.Positive(t, old.Stats().Warnings["refused sign"])
		require.Equal(t, 1, strings.Count(old.log.String(), "stop the old one"), "%s", &old.log)
		require.Empty(t, s.log.String())
	})
}

func TestADumpIsRestoredUnderARunningProgram(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop, db *primary, server *clienttest.Cache) {
		db.with(func() { db.price, db.sign, db.instance = 100, 2, "restored" })
		s.readFor(promised - time.Second/10)
		s.requireCached(db, 100)
		newShop(t, server, db, client.Options{}).requireCached(db, 100)
	})
}

// 1 A staging program with a copy of the database starts by mistake. 2 Its sign takes the shards.
func TestSchedule_H19_ACopyOfTheDatabaseNamesNoSign(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop, db *primary, server *clienttest.Cache) {
		staging := newPrimary()
		staging.state = state{price: 7, sign: 9, instance: "staging"}
		other := newShop(t, server, staging, client.Options{})
		for range 10 {
			_, _ = other.prices.Get(t.Context(), 1) // a strict client may fail
			require.ErrorIs(t, other.Ready(t.Context()), client.ErrOtherDatabase)
			s.readFor(time.Second)
		}
		require.Equal(t, 200, s.read())
		require.Zero(t, db.count(&db.loads))
	})
}

func TestCloseLetsAQuickProbeEnd(t *testing.T) {
	for takes, want := range map[time.Duration]error{450 * time.Millisecond: nil, time.Hour: context.Canceled} {
		bubble.Test(t, func(t *testing.T) {
			db := newPrimary()
			db.probeTakes = takes
			s := newShop(t, clienttest.Start(t), db, client.Options{})
			s.read()
			began := time.Now()
			require.NoError(t, s.Close())
			require.Less(t, time.Since(began), time.Second)
			require.Equal(t, []error{want}, db.probeEnds)
		})
	}
}
