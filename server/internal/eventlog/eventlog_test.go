package eventlog

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
)

func anyKey([]byte) bool { return true }

func TestRingKeepsTheNewestWithinItsMemory(t *testing.T) {
	const bytes, events = 32 << 10, 1000
	r := NewRing(bytes, new(atomic.Uint64))
	longest := Event{
		Kind: lease.EventRejected, Reason: lease.TagBumped, At: 5, Took: 6, TTL: -1, By: strings.Repeat("b", maxBy),
		Key: []byte(strings.Repeat("k", protocol.MaxKey)), Tags: make([]byte, protocol.MaxTags*(1+protocol.MaxTag)),
	}
	for longest.Token = range events {
		r.Add(&longest)
	}
	var got []Event
	require.True(t, r.Read(new(sync.Mutex), Query{0, 1, anyKey}, func(e Event) { got = append(got, e) }))
	require.Equal(t, longest, got[len(got)-1])
	require.EqualValues(t, events-len(got), got[0].Token)
	used := cap(r.head)
	for _, b := range r.full {
		used += cap(b.entries)
	}
	require.Equal(t, bytes, used)
}

func TestFollowerGetsEachEventOnceOrLearnsOfTheGap(t *testing.T) {
	const events = 50_000
	var lock sync.Mutex
	var round atomic.Uint64
	r := NewRing(8<<10, &round)
	go func() {
		for token := range lease.Token(events) {
			lock.Lock()
			r.Add(&Event{Token: token})
			lock.Unlock()
		}
	}()
	q, want, warned := Query{Match: anyKey}, lease.Token(0), false
	for want < events {
		q.From, q.To = q.To, round.Add(1)
		gap, before := false, want
		lost := r.Read(&lock, q, func(e Event) {
			require.GreaterOrEqual(t, e.Token, want)
			gap, want = gap || e.Token > want, e.Token+1
		})
		require.True(t, !gap || lost || warned)
		warned = lost || warned && want == before
	}
	require.False(t, r.Read(&lock, Query{q.To, q.To + 1, anyKey}, func(Event) { t.Error("an event came twice") }))
}
