//go:build !race

package plainclients

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	goclient "github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/store"
)

// stores are the users of package store. Two Go clients share each cart, counter and lock.
type stores struct {
	mu         sync.Mutex
	counts     []*count
	locks      []*lock
	tickets    []*ticket
	afterwards []func() // checks for the time when all users have ended
}

// count is a value that only grows by one. It must have each acknowledged step, and none twice.
type count struct {
	key
	acknowledged, mayHaveHappened uint64 // the second includes the steps that are under way
}

// ticket is a key whose values are added and taken. None may be taken twice, and none may vanish.
type ticket struct {
	key
	last              uint64
	taken             map[uint64]bool
	added, mayBeTaken int // the second includes the calls that are under way
}

type lock struct {
	key
	token   uint64
	holder  context.Context // of the last holder, while its function runs
	holders int
}

func startStores(ctx context.Context, c *cluster, running *sync.WaitGroup) *stores {
	const ids = 16
	s := new(stores)
	for id := range ids {
		s.counts = append(s.counts, &count{key: key{name: fmt.Sprint("cart:", id)}}, &count{key: key{name: fmt.Sprint("visit:", id)}})
		s.tickets = append(s.tickets, &ticket{key: key{name: fmt.Sprint("ticket:", id)}, taken: make(map[uint64]bool)})
		s.locks = append(s.locks, &lock{key: key{name: fmt.Sprint("job:", id)}})
	}
	for node := range 2 {
		instance, err := goclient.New(goclient.Options{Addr: c.Listen(node), Logger: slog.New(slog.DiscardHandler)})
		require.NoError(c.t, err)
		c.t.Cleanup(func() { _ = instance.Close() })
		carts := store.New[int, uint64](instance, "cart", 0).MayLose()
		visits := store.NewCounter[int](instance, "visit", 0)
		jobs := store.NewLock[int](instance, "job", 5*time.Second).MayLose()
		tickets := store.New[int, uint64](instance, "ticket", 0).MayLose()
		accounts := store.NewLock[int](instance, "account", time.Hour).MayLose()
		for id := range ids {
			running.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
					s.addAndTake(ctx, tickets, id)
					_ = lockWithin(rand.N(2*time.Millisecond), accounts, id) // many of these callers give up
				}
			})
			s.afterwards = append(s.afterwards, func() {
				assert.NoError(c.t, lockWithin(20*time.Second, accounts, id), "account:%d is locked without a holder", id)
			})
			running.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
					s.step(s.counts[2*id], func() (uint64, error) {
						return carts.Change(ctx, id, func(n *uint64) error { *n++; return nil })
					})
					s.step(s.counts[2*id+1], func() (uint64, error) { return visits.Add(ctx, id, 1) })
				}
			})
			running.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
					_ = jobs.Do(ctx, id, s.holding(s.locks[id])) // the faults make it fail
				}
			})
		}
	}
	return s
}

func (s *stores) step(n *count, raise func() (uint64, error)) {
	s.mu.Lock()
	least := n.acknowledged + 1
	n.mayHaveHappened++
	s.mu.Unlock()
	sent := time.Now()
	value, err := raise()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case errors.Is(err, store.ErrOutcomeUnknown):
	case err != nil:
		n.mayHaveHappened--
	case value > n.mayHaveHappened:
		n.fail(wrong, sent, fmt.Sprintf("%d, after at most %d steps", value, n.mayHaveHappened))
	case value < least:
		n.fail(vanished, sent, fmt.Sprintf("%d, after at least %d steps", value, least))
	default:
		n.acknowledged++
	}
}

func lockWithin(limit time.Duration, locks *store.Lock[int], id int) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return locks.Do(ctx, id, func(context.Context, uint64) error { return nil })
}

func (s *stores) addAndTake(ctx context.Context, tickets *store.Store[int, uint64], id int) {
	t, sent := s.tickets[id], time.Now()
	s.mu.Lock()
	t.last++
	number := t.last
	s.mu.Unlock()
	err := tickets.Add(ctx, id, number)

	s.mu.Lock()
	if err == nil {
		t.added++
	}
	if t.added > t.mayBeTaken+1 {
		t.fail(vanished, sent, fmt.Sprintf("%d were added, and at most %d taken", t.added, t.mayBeTaken))
	}
	t.mayBeTaken++
	s.mu.Unlock()
	number, err = tickets.Take(ctx, id)

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case errors.Is(err, store.ErrOutcomeUnknown):
	case err != nil:
		t.mayBeTaken--
	case t.taken[number]:
		t.fail(wrong, sent, fmt.Sprintf("%d was taken twice", number))
	default:
		t.taken[number] = true
	}
}

// holding returns the function of a holder. Now and then it lasts long enough for a renewal.
func (s *stores) holding(l *lock) func(context.Context, uint64) error {
	return func(ctx context.Context, token uint64) error {
		s.mu.Lock()
		switch {
		case ctx.Err() != nil: // it has paused since it got the lock
			s.mu.Unlock()
			return nil
		case token <= l.token:
			l.fail(wrong, time.Now(), fmt.Sprintf("the token %d, after %d", token, l.token))
		case l.holder != nil && l.holder.Err() == nil:
			l.fail(vanished, time.Now(), "a second holder")
		}
		l.token, l.holder = token, ctx
		l.holders++
		length := 20 * time.Millisecond
		if l.holders%16 == 0 {
			length = 1500 * time.Millisecond
		}
		s.mu.Unlock()

		time.Sleep(length)
		s.mu.Lock()
		defer s.mu.Unlock()
		if l.holder == ctx {
			l.holder = nil
		}
		return nil
	}
}

// fail keeps the first violation of a key.
func (k *key) fail(v verdict, sent time.Time, what string) {
	if k.verdict == right {
		k.verdict = v
		k.history = []exchange{{key: k, reply: what, sent: sent, answered: time.Now()}}
	}
}

// keys is called when the users have ended.
func (s *stores) keys(c *cluster) (all []*key) {
	var steps uint64
	var holders int
	for _, n := range s.counts {
		all, steps = append(all, &n.key), steps+n.acknowledged
		assert.Positive(c.t, n.acknowledged, n.name)
	}
	for _, l := range s.locks {
		all, holders = append(all, &l.key), holders+l.holders
		assert.Positive(c.t, l.holders, l.name)
	}
	for _, t := range s.tickets {
		all = append(all, &t.key)
		assert.NotEmpty(c.t, t.taken, t.name)
	}
	for _, check := range s.afterwards {
		check()
	}
	c.t.Logf("package store has made %d changes, and had %d holders of locks", steps, holders)
	return all
}
