package server

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/transport"
)

// testExecutor is an executor without a transport.
type testExecutor struct {
	*executor
	t testing.TB
}

// discardingQueue discards late replies.
type discardingQueue struct {
	reply.Queue
	budget *reply.Budget
}

func newDiscardingQueue() *reply.Queue {
	u := &discardingQueue{budget: reply.NewBudget(connBudget(&Config{}), func() {})}
	u.Init(u, maxHeld, u.budget)
	return &u.Queue
}

func (u *discardingQueue) Settled() {}
func (u *discardingQueue) Write() {
	ready, _, _ := u.Collect(nil, false, func() []byte { return nil })
	u.budget.Add(-len(ready))
}

func newTestExecutor(t testing.TB) testExecutor {
	s := start(t, nil)
	return testExecutor{newExecutor(s, newDiscardingQueue()), t}
}

// do executes complete requests and returns the replies, which are valid until the next call.
func (f testExecutor) do(b []byte) []byte {
	used, state := f.feed(b, f.srv.session.Read())
	if used != len(b) || state != transport.ReadMore {
		f.t.Fatalf("%q: used %d of %d, state %d", b, used, len(b), state)
	}
	return f.takeReplies()
}

// doAll is do for requests with more replies than one batch.
func (f testExecutor) doAll(b []byte) (replies []byte) {
	for {
		used, state := f.feed(b, f.srv.session.Read())
		replies, b = append(replies, f.takeReplies()...), b[used:]
		if state != transport.FeedMore {
			require.Equal(f.t, transport.ReadMore, state)
			require.Empty(f.t, b)
			return replies
		}
	}
}

// exchanges returns commands of the read path.
func exchanges(t testing.TB, f testExecutor) map[string][]byte {
	token := tokenOf(t, string(f.do([]byte("lg key\r\n"))))
	require.Equal(t, "HD\r\n", string(f.do(fmt.Appendf(nil, "ls key 100 L%s T600\r\n%0100d\r\n", token, 7))))
	return map[string][]byte{
		"get":      []byte("get key\r\n"),
		"gets":     []byte("gets key\r\n"),
		"get miss": []byte("get absent\r\n"),
		"lg":       []byte("lg key v f t c\r\n"),
		"lg wait":  []byte("lg key v w1000 Oabc k\r\n"),
	}
}

// Hits do not allocate, nor does a miss with its fill and invalidation.
func TestReadsDoNotAllocate(t *testing.T) {
	f := newTestExecutor(t)
	for name, request := range exchanges(t, f) {
		require.Zero(t, testing.AllocsPerRun(1000, func() { f.do(request) }), name)
	}
	r := newRound()
	require.Zero(t, testing.AllocsPerRun(1000, func() { r.run(f) }), "lg, ls, ld")
}

// round is a miss, its fill and an invalidation.
type round struct {
	fill []byte
}

func newRound() *round { return &round{fill: make([]byte, 0, 1024)} }

var (
	roundAsk  = []byte("lg round v\r\n")
	roundDrop = []byte("ld round\r\n")
	roundBody = fmt.Appendf(nil, " T600\r\n%0100d\r\n", 7)
)

func (r *round) run(f testExecutor) {
	reply := f.do(roundAsk)
	if string(reply[:4]) != "LE L" {
		f.t.Fatalf("%q", reply)
	}
	end := 4
	for reply[end] != ' ' {
		end++
	}
	r.fill = append(r.fill[:0], "ls round 100 L"...)
	r.fill = append(r.fill, reply[4:end]...)
	r.fill = append(r.fill, roundBody...)
	if reply := f.do(r.fill); string(reply) != "HD\r\n" {
		f.t.Fatalf("%q", reply)
	}
	f.do(roundDrop)
}

func BenchmarkSession(b *testing.B) {
	f := newTestExecutor(b)
	for name, request := range exchanges(b, f) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f.do(request)
			}
		})
	}
	b.Run("lg+ls+ld", func(b *testing.B) {
		b.ReportAllocs()
		r := newRound()
		for b.Loop() {
			r.run(f)
		}
	})
}

// A client that sends noreply reads no reply. It would take an error for the reply to its next
// command.
func TestNoReplyHidesErrors(t *testing.T) {
	f := newTestExecutor(t)
	require.NoError(t, f.owner.Stop(t.Context()))
	for _, request := range []string{"set k 0 0 1 noreply\r\nx\r\n", "delete k noreply\r\n", "touch k 1 noreply\r\n", "flush_all noreply\r\n", "set k 0 0 2000000 noreply\r\n" + string(make([]byte, 2000000)) + "\r\n"} {
		require.Empty(t, string(f.do([]byte(request))), "%.30q", request)
	}
	require.Contains(t, string(f.do([]byte("delete k\r\n"))), "SERVER_ERROR unavailable")
}

// A get with many batches of replies is parsed once, and once more if its buffer moves.
func TestLongGetIsParsedOnce(t *testing.T) {
	f := newTestExecutor(t)
	const keys, size = 4000, 1000
	request, want := []byte("get"), 0
	for i := range keys {
		require.Equal(t, "STORED\r\n", string(f.do(fmt.Appendf(nil, "set key%04d 0 0 %d\r\n%0*d\r\n", i, size, size, i))))
		request = fmt.Appendf(request, " key%04d", i)
		want += len("VALUE key0000 0 1000\r\n\r\n") + size
	}
	request = append([]byte("mn\r\n"), append(request, "\r\nmn\r\n"...)...)
	want += len("MN\r\nEND\r\nMN\r\n")
	var parsed *[]byte // the list of keys, which each parse allocates
	batches, parses, got := 0, 0, 0
	for state := transport.FeedMore; state == transport.FeedMore; batches++ {
		if batches == 5 {
			request = bytes.Clone(request)
		}
		var used int
		used, state = f.feed(request, f.srv.session.Read())
		got += len(f.takeReplies())
		if list := f.parser.Request().Keys; len(list) > 0 && &list[0] != parsed {
			parsed = &list[0]
			parses++
		}
		request = request[used:]
	}
	require.Empty(t, request)
	require.Equal(t, want, got)
	require.Greater(t, batches, 10)
	require.Equal(t, 2, parses)
}
