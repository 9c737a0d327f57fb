package durable

import (
	"bytes"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
)

var largeValue = strings.Repeat("x", 50_000)

func (n *node) setFor(key, value string, ttl time.Duration) {
	_, err := n.put(key, lease.Item{Value: []byte(value), Expires: n.Clock() + int64(ttl)})
	require.NoError(n.t, err)
}

func (n *node) life(key string) time.Duration { return time.Duration(n.item(key).Expires - n.Clock()) }

// lagFor touches a large value until its end in the journal lags.
func (n *node) lagFor(key string, ttl time.Duration) {
	n.setFor(key, largeValue, ttl)
	for !n.EndsLag() {
		time.Sleep(time.Second)
		n.touch(key, ttl)
	}
}

func TestAnExtensionSeldomWritesALargeValue(t *testing.T) {
	for name, extend := range map[string]func(*node, string, time.Duration) reply{"read": (*node).slide, "touch": (*node).touch} {
		withNodes(t, func(t *testing.T, a, b, _ *node) {
			a.setFor("cart:1", largeValue, time.Hour)
			for range 1000 {
				require.Equal(t, "left", extend(a, "cart:1", time.Hour)())
				time.Sleep(time.Second)
			}
			for _, n := range []*node{a, b} {
				require.Equal(t, time.Hour-time.Second, n.life("cart:1"), name)
				require.Less(t, n.disk.written.Load(), int64(7*len(largeValue)), name)
			}
		})
	}
}

// 1 A session is extended many times, each time by too little to be written. 2 Both nodes crash. 3 The session has ended.
func TestSchedule_D14_ACrashUndoesAtMostATenthOfALife(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		rng, lagged := rand.New(rand.NewPCG(1, 5)), 0
		a.setFor("cart:1", largeValue, time.Minute)
		for range 300 {
			time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
			a.touch("cart:1", time.Minute)
			for _, n := range []*node{a.afterCrash(), b.afterCrash()} {
				require.Greater(t, n.life("cart:1"), time.Minute-time.Minute/10)
				require.LessOrEqual(t, n.life("cart:1"), time.Minute)
				if n.life("cart:1") < time.Minute {
					lagged++
				}
				n.Stop()
			}
		}
		require.Greater(t, lagged, 300)
	})
}

// 1 The end of a value lags in the journal. 2 Its life is shortened, or it changes. 3 Both nodes crash. 4 The former state is back.
func TestSchedule_D14_OnlyAnExtensionLags(t *testing.T) {
	update := func(change func(*lease.Item)) func(*node) reply {
		return func(a *node) reply {
			return a.command("cart:1", func(s *Shard, key []byte) {
				it, _ := s.Peek(0, key, a.Clock())
				change(&it)
				s.Update(0, key, it)
			})
		}
	}
	for name, change := range map[string]func(a *node) reply{
		"a slightly shorter life": func(a *node) reply { return a.touch("cart:1", time.Hour-time.Millisecond) },
		"a shorter read":          func(a *node) reply { return a.slide("cart:1", time.Hour-2*time.Second) },
		"a much longer life":      func(a *node) reply { return a.touch("cart:1", 2*time.Hour) },
		"other bytes":             func(a *node) reply { return a.set("cart:1", "y"+largeValue[1:]) },
		"another version":         update(func(it *lease.Item) { it.Version++ }),
		"another CAS number":      update(func(it *lease.Item) { it.CAS++ }),
		"other flags":             update(func(it *lease.Item) { it.Flags++ }),
		"a mark":                  update(func(it *lease.Item) { it.Marked = true }),
	} {
		withNodes(t, func(t *testing.T, a, b, _ *node) {
			a.lagFor("cart:1", time.Hour)
			a.disk.hangs.Store(true)
			changed := change(a)
			require.Equal(t, "waits", changed(), name)
			a.disk.hangs.Store(false)
			time.Sleep(moment)
			for _, n := range []*node{a.afterCrash(), b.afterCrash()} {
				want, got := a.item("cart:1"), n.item("cart:1")
				if want.Expires != 0 {
					require.Equal(t, a.life("cart:1"), n.life("cart:1"), name)
				}
				got.Expires, got.Stored, got.Accessed = want.Expires, want.Stored, want.Accessed // the nodes have their own clocks
				require.Equal(t, want, got, name)
			}
		})
	}
}

func TestSchedule_D14_TheEndOfALockNeverLags(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, _ *node) {
		a.setFor("job:1", "holder", time.Hour)
		for range 5 {
			time.Sleep(time.Second)
			a.touch("job:1", time.Hour)
			require.Equal(t, time.Hour, a.afterCrash().life("job:1"))
		}
	})
}

// afterStop is afterCrash for a node that has stopped cleanly.
func (n *node) afterStop() *node {
	n.Stop()
	require.True(n.t, n.AwaitJournal(n.t.Context()))
	var frames [][]byte
	require.NoError(n.t, n.SaveEnds(func(frame []byte) error {
		frames = append(frames, bytes.Clone(frame))
		return nil
	}))
	next := n.afterCrash()
	require.NoError(n.t, next.LoadEnds(func() (frame []byte, _ error) {
		if len(frames) == 0 {
			return nil, io.EOF
		}
		frame, frames = frames[0], frames[1:]
		return frame, nil
	}))
	next.begin()
	next.own(2, 10, none, none)
	return next
}

func TestSchedule_D14_AStopKeepsTheExactEnds(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, _ *node) {
		a.lagFor("cart:1", time.Hour)
		second := a.afterStop()
		require.Equal(t, time.Hour, second.life("cart:1"))
		third := second.afterStop()
		require.Equal(t, time.Hour, third.life("cart:1"))
		require.Less(t, third.afterCrash().life("cart:1"), time.Hour)

		third.touch("cart:1", time.Hour)
		require.Equal(t, time.Hour, third.afterCrash().life("cart:1"), "the lags of two processes do not add up")
	})
}
