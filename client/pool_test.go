package client

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/protocol"
)

// TestListsAreACrowd: the replies to several lists arrive by one read, so the pool gives their connection more callers.
func TestListsAreACrowd(t *testing.T) {
	c := newFake(t).client()
	ours, servers := net.Pipe()
	var wg sync.WaitGroup
	defer wg.Wait()
	on := newConn(ours, "pipe", time.Minute, 100, &wg)
	defer on.fail(io.EOF)
	var replies strings.Builder
	sent := 0
	for range crowd {
		k := c.newCall(1, time.Now(), time.Minute)
		require.NoError(t, c.compose(k, &protocol.Request{Verb: protocol.VerbLG}, []byte("a")))
		k.addKey("", "b")
		k.endKeys()
		k.names = []string{"a", "b"}
		replies.WriteString("VA 1 O" + string(k.first.append(nil)) + "\r\nv\r\n" + value("b", "v") + "END\r\n")
		sent += len(k.req)
		require.NoError(t, on.submit(testCtx(t), k))
	}
	_, err := io.ReadFull(servers, make([]byte, sent))
	require.NoError(t, err)
	_, err = io.WriteString(servers, replies.String())
	require.NoError(t, err)

	p := pool{places: make([]place, 1)}
	p.places[0].conn.Store(on)
	require.Eventually(t, func() bool { return p.crowded() == on }, 20*time.Second, time.Millisecond)
	on.unfinished.Store(maxCrowd)
	require.Same(t, on, p.crowded(), "keys of lists count less than requests")
	on.unfinished.Store(maxListCrowd)
	require.Nil(t, p.crowded())
}
