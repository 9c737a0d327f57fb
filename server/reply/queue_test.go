package reply

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// outlet counts the calls of a queue.
type outlet struct{ writes, settled int }

func (o *outlet) Write()   { o.writes++ }
func (o *outlet) Settled() { o.settled++ }

func noBuffer() []byte { return nil }

func TestRepliesKeepTheirOrder(t *testing.T) {
	budget := NewBudget(1<<20, func() {})
	var o outlet
	var q Queue
	q.Init(&o, 1<<20, budget)
	var first, second Slot
	q.Place(&first, []byte("a"))
	q.Place(&second, []byte("b"))
	ready, rest, waits := q.Collect([]byte("c"), false, noBuffer)
	require.Equal(t, "a", string(ready))
	require.Empty(t, rest, "it stays behind the slots")
	require.True(t, waits)

	second.Fill([]byte("2"))
	require.Zero(t, o.writes)
	require.True(t, first.FillCopy([]byte("1")))
	require.Equal(t, outlet{writes: 1, settled: 1}, o)
	open, held := q.Load()
	require.Zero(t, open)
	require.Equal(t, len("1b2c"), held)
	ready, rest, waits = q.Collect([]byte("d"), false, noBuffer)
	require.Equal(t, "1b2c d", string(ready)+" "+string(rest))
	require.False(t, waits)
	budget.Add(-len("a") - len(ready))
	require.Zero(t, budget.Used())
}

// Cancelled reads get a reply in their place. Slots that are filled after the end of the
// connection are ignored.
func TestAbandonAndDrop(t *testing.T) {
	budget := NewBudget(1<<20, func() {})
	var o outlet
	var q Queue
	q.Init(&o, 1<<20, budget)
	canceled := false
	read, work := Slot{Cancel: func() { canceled = true }}, Slot{}
	q.Place(&read, nil)
	q.Place(&work, nil)
	q.Abandon()
	require.True(t, canceled)
	ready, _, waits := q.Collect(nil, false, noBuffer)
	require.Equal(t, Cancelled, string(ready))
	require.True(t, waits)
	budget.Add(-len(ready))
	q.Drop()
	require.False(t, work.FillCopy([]byte("late")))
	require.Zero(t, budget.Used())
}

func TestWholeLeavesTogether(t *testing.T) {
	budget := NewBudget(1<<20, func() {})
	var got []string
	var w Whole
	w.Init(1<<20, budget, func(replies []byte) { got = append(got, string(replies)) })
	var a, b Slot
	w.Place(&a, []byte("<"))
	a.Fill([]byte("a"))
	w.Place(&b, nil)
	w.Seal([]byte(">"))
	require.Empty(t, got)
	b.Fill([]byte("b"))
	require.Equal(t, []string{"<ab>"}, got)
	require.Zero(t, budget.Used())
}

// Filling a slot does not block while the client does not read.
func TestConnWriter(t *testing.T) {
	ours, theirs := net.Pipe()
	defer func() { _, _ = ours.Close(), theirs.Close() }()
	budget := NewBudget(1<<20, func() {})
	var sent atomic.Uint64
	w := NewConnWriter(ours, time.Minute, &sent, 1<<20, budget)
	var s Slot
	w.Place(&s, nil)
	require.NoError(t, w.Flush([]byte("behind")))
	s.Fill([]byte("late, "))
	buf := make([]byte, 100)
	n, err := theirs.Read(buf)
	require.NoError(t, err)
	require.Equal(t, "late, behind", string(buf[:n]))
	w.Finish(time.Minute)
	require.Zero(t, budget.Used())
	require.EqualValues(t, n, sent.Load())
}

func TestFailedWriteReturnsItsBudget(t *testing.T) {
	server, client := net.Pipe()
	budget := NewBudget(1<<30, func() {})
	w := NewConnWriter(server, time.Minute, new(atomic.Uint64), 1<<30, budget)
	var slot Slot
	w.Place(&slot, nil)
	slot.Append([]byte("ab"))
	_, err := client.Read(make([]byte, 1))
	require.NoError(t, err)
	slot.Fill(make([]byte, 2*KeepBuffer))
	require.NoError(t, client.Close())
	w.Finish(time.Minute)
	require.Zero(t, budget.Used())
}
