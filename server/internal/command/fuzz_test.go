package command

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/desktop"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/single"
)

// FuzzConnection sends the same requests in one piece and in several, then disconnects. The
// replies must be equal, all reads must end, and all memory must be returned to the budget.
//
// `@7` in the data stands for the token with the sequence 7, so that fills and ends can be
// valid.
func FuzzConnection(f *testing.F) {
	for i, seed := range scripts(f) {
		f.Add([]byte(seed), byte(i))
	}
	// One request with several batches of replies.
	f.Add([]byte("set k 0 0 4000\r\n"+strings.Repeat("v", 4000)+"\r\nget"+strings.Repeat(" k x", 300)+"\r\n"+strings.Repeat("mg k v\r\n", 150)), byte(200))
	// A parked read, other reads behind it, and then its own fill.
	f.Add([]byte("lg k\r\nlg k v w5000\r\nget k\r\nlg k v w5000 q\r\nls k 3 @3\r\nabc\r\nlg o\r\nlg o w9000\r\nls o 10 L@4\r\nab"), byte(7))
	keeper, err := single.Ephemeral(single.Options{Shards: 1, ClusterID: "test"}, true)
	require.NoError(f, err)
	f.Cleanup(func() { require.NoError(f, keeper.Close()) })
	f.Fuzz(func(t *testing.T, data []byte, step byte) {
		if len(data) > 16<<10 {
			return
		}
		data = withTokens(data, uint64(keeper.State(0).Epoch))
		whole := replay(t, keeper, data, len(data))
		split := replay(t, keeper, data, int(step)%23+1)
		if !timed.Match(data) {
			require.Equal(t, comparableReplies(whole), comparableReplies(split), "%q", data)
		}
	})
}

// timed finds requests whose replies depend on real time, on an epoch that both runs share, or
// on pipelining.
var timed = regexp.MustCompile(`(?m)[we]0*\d{1,3}\b|\blf\b|\bflush_all\b|\bwatch\b|\blru_crawler\b|^l[wca] .* G\b`)

// comparableReplies removes what differs between two servers.
func comparableReplies(replies []byte) string {
	return string(variableReplies.ReplaceAll(replies, nil))
}

var variableReplies = regexp.MustCompile(`(?m)^STAT .*\r\n|"127.0.0.1:\d+"`)

var tokenMark = regexp.MustCompile(`@(\d)`)

func withTokens(data []byte, epoch uint64) []byte {
	return tokenMark.ReplaceAllFunc(data, func(m []byte) []byte {
		return fmt.Appendf(nil, "%d", epoch<<40|uint64(m[1]-'0'))
	})
}

// scripts returns seeds from the wire scripts of internal/test/system.
func scripts(t testing.TB) []string {
	files, err := desktop.Glob("../../../internal/test/system/testdata/wire/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	sent := regexp.MustCompile(`(?m)^[A-Z]\w*> ?(.*)$`)
	token := regexp.MustCompile(`\$\w+`)
	var seeds []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var seed strings.Builder
		n := 0
		for _, m := range sent.FindAllStringSubmatch(string(text), -1) {
			line := token.ReplaceAllStringFunc(m[1], func(string) string { n++; return fmt.Sprintf("@%d", n%10) })
			seed.WriteString(line + "\r\n")
			if seed.Len() > 1500 {
				seeds = append(seeds, seed.String())
				seed.Reset()
			}
		}
		seeds = append(seeds, seed.String())
	}
	return seeds
}

// recordingQueue is a queue that keeps the replies.
type recordingQueue struct {
	reply.Queue
	budget *reply.Budget
	out    []byte
}

func newRecordingQueue(budget *reply.Budget) *recordingQueue {
	h := &recordingQueue{budget: budget}
	h.Init(h, maxHeld, budget)
	return h
}

func (h *recordingQueue) Write()   {}
func (h *recordingQueue) Settled() {}

// take records the ready replies, then a batch.
func (h *recordingQueue) take(batch []byte) {
	ready, rest, _ := h.Collect(batch, false, func() []byte { return nil })
	h.budget.Add(-len(ready))
	h.out = append(append(h.out, ready...), rest...)
}

// replay sends data to a new server in pieces of n bytes, and returns all replies. It
// overwrites the buffer after each piece, as event loops do.
func replay(t *testing.T, keeper *single.Keeper, data []byte, n int) []byte {
	conversation, stop := NewServer(t, keeper, 4<<20, 4<<10)
	defer stop()
	s := conversation.(*peerConn).node
	at := s.Session.Read()
	h := newRecordingQueue(s.Budget)
	c := newExecutor(s, &h.Queue)
	settle := func() {
		require.Eventually(t, func() bool { open, _ := h.Load(); return open == 0 }, time.Minute, 50*time.Microsecond)
		h.take(nil)
	}
	feed := func(in []byte) (rest []byte, state transport.State) {
		for {
			var used int
			used, state = c.feed(in, at)
			h.take(c.takeReplies())
			rest = append([]byte(nil), in[used:]...)
			for i := range in {
				in[i] = '?'
			}
			if in = rest; state != transport.FeedMore {
				return rest, state
			}
		}
	}
	// The keeper has a note of both kinds of intents, so that data with intents waits for no
	// disk.
	for _, intent := range [2]string{"lw noted F\r\n", "lw noted B e60000\r\n"} {
		feed([]byte(intent))
		settle()
	}
	var rest []byte
	state, marked := transport.ReadMore, !bytes.Contains(data, []byte("???"))
	for len(data) > 0 && state == transport.ReadMore {
		k := min(max(n, 1), len(data))
		rest, state = feed(append(rest, data[:k]...))
		data = data[k:]
		require.LessOrEqual(t, c.Want(), 64<<10)
	}
	c.disconnected(rest, at)
	h.Abandon()
	settle()
	require.Zero(t, s.Budget.Used(), "all memory is returned to the budget")
	require.Zero(t, s.Owner.Stats().Parked, "parked reads")
	// A cut-off fill has released its lease.
	if cut, ok := c.parser.Unfinished(rest); ok && cut.Verb == protocol.VerbLS {
		v, err := s.Owner.Inspect(at.Now, shard.Hash(cut.Key), cut.Key)
		require.NoError(t, err)
		require.NotEqual(t, lease.Token(cut.Token), v.Lease.Lease)
	}
	require.False(t, marked && bytes.Contains(h.out, []byte("???")), "bytes of a reused buffer")
	return h.out
}
