package lease

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// benchTable makes a table with one value under key(0), and other keys with lease state.
func benchTable(b *testing.B, entries int) *Table {
	limits := DefaultLimits()
	limits.LeaseFor = 1000 * second
	t := New(NewSequence(1), newMapStore(), NewTagTable(limits.Tags, tagSecret), limits, Start{})
	for i := range entries {
		t.Lease(second, 0, key(1000+i), Read{}, new(idleReader))
	}
	if _, err := t.Put(second, 0, key(0), Set, Item{Value: make([]byte, 100)}); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	return t
}

func BenchmarkGetHit(b *testing.B) {
	for _, entries := range []int{0, 100} {
		b.Run(fmt.Sprintf("entries=%d", entries), func(b *testing.B) {
			t, k := benchTable(b, entries), key(0)
			for b.Loop() {
				if _, ok := t.Get(second, 0, k); !ok {
					b.Fatal("no hit")
				}
			}
		})
	}
}

func BenchmarkLeaseHit(b *testing.B) {
	for _, entries := range []int{0, 100} {
		b.Run(fmt.Sprintf("entries=%d", entries), func(b *testing.B) {
			t, k, r := benchTable(b, entries), key(0), new(lastAnswer)
			for b.Loop() {
				t.Lease(second, 0, k, Read{}, r)
			}
		})
	}
}

// BenchmarkMissAndFill measures a lease and its fill.
func BenchmarkMissAndFill(b *testing.B) {
	for _, entries := range []int{0, 100} {
		b.Run(fmt.Sprintf("entries=%d", entries), func(b *testing.B) {
			t, k, r := benchTable(b, entries), key(1), new(lastAnswer)
			item := Item{Value: make([]byte, 100), Expires: 2 * second}
			for b.Loop() {
				// The value has expired, so the next lease is a miss again.
				t.Lease(3*second, 0, k, Read{}, r)
				if reason, _, _ := t.Fill(3*second, 0, k, r.last.Token, item, false); reason != Stored {
					b.Fatal("not stored: ", reason)
				}
			}
		})
	}
}

// BenchmarkParkAndFill adds a reader that waits for the fill.
func BenchmarkParkAndFill(b *testing.B) {
	t, k, r, waiting, now := benchTable(b, 100), key(1), new(lastAnswer), new(lastAnswer), second
	item := Item{Value: make([]byte, 100)}
	for b.Loop() {
		now += 2 * second
		item.Expires = now + second
		t.Lease(now, 0, k, Read{}, r)
		t.Lease(now, 0, k, Read{Wait: second}, waiting)
		t.Fill(now, 0, k, r.last.Token, item, false)
	}
}

func BenchmarkInvalidate(b *testing.B) {
	t, k := benchTable(b, 100), key(1)
	for b.Loop() {
		t.Invalidate(second, 0, k, 0)
	}
}

func BenchmarkBeginAndEnd(b *testing.B) {
	t, k := benchTable(b, 100), key(1)
	for b.Loop() {
		token, _, err := t.Begin(second, 0, k, Fenced, 0, nil, "")
		if err != nil {
			b.Fatal(err)
		}
		t.End(second, 0, k, Ends{Token: token})
	}
}

func BenchmarkBeginAndEndWithNonce(b *testing.B) {
	t, k, nonce := benchTable(b, 100), key(1), []byte("0123456789abcdef")
	for b.Loop() {
		token, _, err := t.Begin(second, 0, k, Fenced, 0, nonce, "")
		if err != nil {
			b.Fatal(err)
		}
		t.End(second, 0, k, Ends{Token: token})
	}
}

func TestNoAllocations(t *testing.T) {
	table := New(NewSequence(1), newMapStore(), NewTagTable(DefaultLimits().Tags, tagSecret), DefaultLimits(), Start{})
	k, other, r, waiting, now := key(1), key(2), new(lastAnswer), new(lastAnswer), second
	item := Item{Value: make([]byte, 100)}
	round := func() {
		now += 2 * second
		item.Expires = now + second
		table.Lease(now, 0, k, Read{}, r)
		table.Lease(now, 0, k, Read{Wait: second}, waiting)
		table.Fill(now, 0, k, r.last.Token, item, false)
		table.Lease(now, 0, k, Read{RefreshBelow: 2 * second}, r)
		table.GiveBack(now, 0, k, r.last.Token)
		table.Get(now, 0, k)
		token, _, _ := table.Begin(now, 0, other, Fenced, 0, nil, "")
		table.End(now, 0, other, Ends{Token: token})
		table.Invalidate(now, 0, other, 0)
		table.Advance(now)
	}
	round()
	require.Zero(t, testing.AllocsPerRun(100, round))
}
