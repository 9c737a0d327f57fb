package command

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/internal/watch"
	"github.com/leasecache/leasecache/server/transport"
)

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
		used, state = f.feed(request, f.node.Session.Read())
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
func TestWatchedReadsDoNotAllocate(t *testing.T) {
	f := newTestExecutor(t)
	requests := exchanges(t, f)
	w, refusal := f.node.Watchers.Join(watch.Fetchers | watch.Mutations | watch.Deletions)
	require.Empty(t, refusal)
	defer f.node.Watchers.Leave(w)
	requests["set"] = []byte("set other 0 0 1\r\nx\r\n")
	for name, request := range requests {
		for range 5000 {
			f.do(request)
		}
		require.Zero(t, testing.AllocsPerRun(1000, func() { f.do(request) }), name)
	}
	require.NotZero(t, f.node.Watchers.Skipped.Load())
}

func TestTurnsAreBounded(t *testing.T) {
	f := newTestExecutor(t)
	f.node.Turn = 10
	buf := []byte(strings.Repeat("mn\r\n", 25))
	for _, want := range []struct {
		requests int
		state    transport.State
	}{{10, transport.Yield}, {10, transport.Yield}, {5, transport.ReadMore}} {
		used, state := f.feed(buf, f.node.Session.Read())
		require.Equal(t, want.state, state)
		require.Equal(t, 4*want.requests, used)
		require.Equal(t, strings.Repeat("MN\r\n", want.requests), string(f.takeReplies()))
		buf = buf[used:]
	}
	used, state := f.feed([]byte(strings.Repeat("mn\r\n", 10)), f.node.Session.Read())
	require.Equal(t, 40, used)
	require.Equal(t, transport.ReadMore, state, "no more requests follow")
}

func TestWaitingRepliesAreBoundedWithinABatch(t *testing.T) {
	f := newTestExecutor(t)
	f.do([]byte("lg k\r\n"))
	buf := bytes.Repeat([]byte("lg k w60000\r\n"), 10*MaxWaitingReplies)
	used, state := f.feed(buf, f.node.Session.Read())
	open, _ := f.conn.Queue.Load()
	require.LessOrEqual(t, open, MaxWaitingReplies)
	require.Equal(t, transport.FeedMore, state)
	require.Less(t, used, len(buf))
	f.conn.Queue.Abandon()
}

// The data of a rejected request is never executed, even if the next request has many batches
// of replies.
func TestRejectedBlockBeforeManyReplies(t *testing.T) {
	for name, rejected := range map[string]string{
		"block": fmt.Sprintf("set k 0 0 %d\r\n%s\r\n", 2<<20, strings.Repeat("delete big\r\n\r\n\r\n\r\n", 2<<20/18+1)[:2<<20]),
		"line":  "delete k" + strings.Repeat(" ", 4<<10) + "mn\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			f := newTestExecutor(t)
			value := strings.Repeat("v", 100<<10)
			f.do(fmt.Appendf(nil, "set big 0 0 %d\r\n%s\r\n", len(value), value))
			const n = 10
			begin := len(rejected) - 5
			used, state := f.feed([]byte(rejected[:begin]), f.node.Clock.Read())
			require.Equal(t, transport.ReadMore, state)
			got := string(f.takeReplies())
			got += string(f.doAll([]byte(rejected[used:] + "get" + strings.Repeat(" big", n) + "\r\nmn\r\n")))
			require.Contains(t, got[:20], "_ERROR ")
			require.Equal(t, n, strings.Count(got, "VALUE big 0 "))
			require.True(t, strings.HasSuffix(got, value+"\r\nEND\r\nMN\r\n"), "%.200q", got[max(0, len(got)-200):])
		})
	}
}

// A fill that was not executed before its client disconnected releases its lease, complete or
// not.
func TestUnexecutedFillsReleaseTheirLeases(t *testing.T) {
	for rest, ends := range map[string]bool{
		"ls k 100 L%s\r\nabc":                                  true,
		"get a\r\nls k 100 L%s\r\nabc":                         true,
		"get a\r\nls k 3 L%s\r\nabc\r\nget b\r\n":              true,
		"set a 0 0 3\r\nabc\r\nls k 3 L%s X\r\nabc\r\n":        false, // a malformed line is no fill
		"set a 0 0 2\r\nabc\r\nls k 3 L%s\r\nabcd\r\n":         true,  // malformed data belongs to a fill
		"xyzzy\r\nlease-set k %s 0 0 3\r\nab":                  true,
		"lease-set k %s 0 0 3\r\nabc\r\n":                      true,
		"get k\r\nlg k\r\nls other 3 L%s\r\nabc\r\nls k 3 L1":  false,
		"set a 0 0 100\r\nls k 3 L%s\r\nabc\r\n":               false, // this is part of a value
		"set a 0 0 9999999\r\nls k 3 L%s\r\nabc\r\nls k 1 L%s": false, // this as well
	} {
		f := newTestExecutor(t)
		token := tokenOf(t, string(f.do([]byte("lg k\r\n"))))
		f.disconnected([]byte(strings.ReplaceAll(rest, "%s", token)), f.node.Session.Read())
		reply := string(testExecutor{newExecutor(f.node, f.conn.Queue), t}.do([]byte("lg k\r\n")))
		require.Equal(t, ends, strings.HasPrefix(reply, "LE L"), "%q: %s", rest, reply)
	}
}
