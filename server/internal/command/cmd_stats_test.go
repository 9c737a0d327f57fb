package command

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/transport"
)

func TestStatsSizes(t *testing.T) {
	require.Equal(t, 32, roundSize(1))
	require.Equal(t, 32, roundSize(32))
	require.Equal(t, 64, roundSize(33))
	require.Equal(t, 1<<20, roundSize(1<<20))
	require.Equal(t, 2<<20, roundSize(1<<20+1))

	f := newTestExecutor(t)
	for i := range 5000 {
		f.do(fmt.Appendf(nil, "set k%04d 0 0 %d\r\n%s\r\n", i, i%100*10, strings.Repeat("x", i%100*10)))
	}
	sum, last := uint64(0), 0
	reply := string(f.doAll([]byte("stats sizes\r\n")))
	for line := range strings.Lines(strings.TrimSuffix(reply, "END\r\n")) {
		var size, n int
		_, err := fmt.Sscanf(line, "STAT %d %d", &size, &n)
		require.NoError(t, err)
		require.Greater(t, size, last)
		require.Zero(t, size%32)
		last = size
		sum += uint64(n)
	}
	require.EqualValues(t, 5000, sum)
}

// stats sizes gives other connections their turns, and blocks other counts only until it is
// done or its client disconnects.
func TestStatsSizesTakesTurns(t *testing.T) {
	f := newTestExecutor(t)
	const items = 10_000
	for i := range items {
		f.do(fmt.Appendf(nil, "set k%d 0 0 1\r\nx\r\n", i))
	}
	request, at := []byte("stats sizes\r\n"), f.node.Session.Read()
	other := testExecutor{newExecutor(f.node, f.conn.Queue), t}
	for range 2 {
		used, state := f.feed(request, at)
		require.Zero(t, used)
		require.Equal(t, transport.FeedMore, state)
		require.Contains(t, string(other.do(request)), "SERVER_ERROR busy")
		f.disconnected(request, at)
		f = testExecutor{newExecutor(f.node, f.conn.Queue), t}
	}
	for _, f := range []testExecutor{f, other} {
		require.Regexp(t, fmt.Sprintf(`^STAT \d+ %d\r\nEND\r\n$`, items), string(f.doAll(request)))
	}
}

func TestCachedumpListsMoreThanOneClassOfMemcached(t *testing.T) {
	f := newTestExecutor(t)
	for i := range 12_000 {
		f.do(fmt.Appendf(nil, "set %0200d 0 0 1\r\nx\r\n", i))
	}
	dump := func(limit int) []string {
		reply := string(f.doAll(fmt.Appendf(nil, "stats cachedump 1 %d\r\n", limit)))
		require.True(t, strings.HasSuffix(reply, "END\r\n"))
		return strings.Split(strings.TrimSuffix(reply, "\r\nEND\r\n"), "\r\n")
	}
	require.Len(t, dump(7), 7)
	all := dump(0)
	require.Len(t, all, 12_000)
	require.Regexp(t, `^ITEM [0-9]{200} \[1 b; 0 s\]$`, all[0])
}

// If few keys qualify, the walk over all items takes several turns.
func TestCachedumpTakesTurns(t *testing.T) {
	f := newTestExecutor(t)
	for i := range 10_000 {
		f.do(fmt.Appendf(nil, "ms %s 1 b\r\nx\r\n", base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "k %d", i))))
	}
	request := []byte("stats cachedump 1 0\r\nmn\r\n")
	used, state := f.feed(request, f.node.Session.Read())
	require.Zero(t, used)
	require.Equal(t, transport.FeedMore, state)
	require.Empty(t, f.takeReplies())
	require.Equal(t, "END\r\nMN\r\n", string(f.doAll(request)))
}

func TestPrefixesAreBounded(t *testing.T) {
	f := newTestExecutor(t)
	f.do([]byte("stats detail on\r\n"))
	for i := range 512 {
		f.do(fmt.Appendf(nil, "get p%d:k\r\n", i))
	}
	f.do([]byte("get :k\r\n"))
	f.do([]byte("get p0:k\r\n"))
	dump := string(f.do([]byte("stats detail dump\r\n")))
	require.Equal(t, 256+1, strings.Count(dump, "\n"))
	require.Contains(t, dump, "PREFIX p0 get 2 hit 0 set 0 del 0\r\n")
	f.do([]byte("stats reset\r\n"))
	f.do([]byte("get :k\r\n"))
	require.Equal(t, "PREFIX  get 1 hit 0 set 0 del 0\r\nEND\r\n", string(f.do([]byte("stats detail dump\r\n"))))
}

func TestDetailDoesNotAllocate(t *testing.T) {
	f := newTestExecutor(t)
	f.do([]byte("set user:1 0 0 1\r\nx\r\n"))
	request := []byte("get user:1\r\n")
	require.Zero(t, testing.AllocsPerRun(1000, func() { f.do(request) }))
	f.do([]byte("stats detail on\r\n"))
	require.Zero(t, testing.AllocsPerRun(1000, func() { f.do(request) }))
	require.Contains(t, string(f.do([]byte("stats detail dump\r\n"))), "PREFIX user get 1001 hit 1001 ")
}

func TestDumpFailsIfAShardLeaves(t *testing.T) {
	f := newTestExecutor(t)
	for i := range 100 {
		f.do(fmt.Appendf(nil, "set k%d 0 0 1\r\nx\r\n", i))
	}
	var w keyWalk
	w.begin(f.executor)
	f.owner.Close(3)
	var err error
	for done := false; !done; {
		done, err = w.walk(f.executor, func(owner.PageKey) bool { return true })
	}
	require.ErrorIs(t, err, errWalkMoved)
}
