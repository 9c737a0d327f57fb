package conn

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/protocol"
)

// The replies to several lists arrive by one read, so the pool gives their connection more callers.
func TestListsAreACrowd(t *testing.T) {
	f := newFactory()
	ours, servers := net.Pipe()
	var wg sync.WaitGroup
	defer wg.Wait()
	on := newConn(ours, "pipe", &f.Config, &wg)
	defer on.fail(io.EOF)
	var replies strings.Builder
	sent := 0
	for range crowd {
		k := f.NewCall(1, time.Now(), time.Minute)
		require.NoError(t, k.BeginList(&protocol.Request{Verb: protocol.VerbLG}, "a"))
		k.AddKey("b")
		k.EndList()
		replies.WriteString("VA 1 O" + string(k.first.append(nil)) + "\r\nv\r\nVALUE b 0 1\r\nv\r\nEND\r\n")
		sent += len(k.req)
		require.NoError(t, on.Submit(t.Context(), k))
	}
	_, err := io.ReadFull(servers, make([]byte, sent))
	require.NoError(t, err)
	_, err = io.WriteString(servers, replies.String())
	require.NoError(t, err)

	p := Pool{places: make([]place, 1)}
	p.places[0].conn.Store(on)
	require.Eventually(t, func() bool { return on.crowdLimit.Load() > 0 }, 20*time.Second, time.Millisecond)
	on.unfinished.Store(maxCrowd)
	require.Same(t, on, p.Shared(), "keys of lists count less than requests")
	on.unfinished.Store(maxListCrowd)
	require.Nil(t, p.Shared())
}

// However many connections a node has, the log has one line for the start of an outage and one for its end.
func TestOutageIsLoggedOnce(t *testing.T) {
	f, s := newFactory(), newServer(t)
	var down atomic.Bool
	var tried atomic.Int32
	dial := f.Dial
	f.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if down.Load() {
			tried.Add(1)
			return nil, errors.New("refused")
		}
		return dial(ctx, addr)
	}
	var log strings.Builder
	out := &Outage{Log: slog.New(slog.NewTextHandler(&log, nil)), Addr: s.Addr().String()}
	count := func(text string) int {
		out.mu.Lock()
		defer out.mu.Unlock()
		return strings.Count(log.String(), text)
	}
	pools := []*Pool{f.NewPool(t.Context(), out, 4, false, nil), f.NewPool(t.Context(), out, 4, true, nil)}
	for _, p := range pools {
		defer p.Close(io.EOF)
	}
	all := func() (live int) {
		for _, p := range pools {
			for i := range p.places {
				// After a reply, the next outage starts with short pauses.
				if on, err := p.places[i].get(t.Context(), p, true); err == nil && read(t.Context(), f, on, "k") == nil {
					live++
				}
			}
		}
		return live
	}
	require.Equal(t, 8, all())
	require.Zero(t, count("connected again"), "there was no outage")
	for outage := 1; outage <= 2; outage++ {
		down.Store(true)
		tried.Store(0)
		require.Eventually(t, func() bool {
			s.hangUpAll() // again, as the server accepts connections later than the client has them
			all()
			return tried.Load() > 24
		}, time.Minute, 5*time.Millisecond)
		require.Equal(t, outage, count(`"leasecache: cannot connect" addr=`))
		down.Store(false)
		require.Eventually(t, func() bool { return all() == 8 }, time.Minute, 20*time.Millisecond)
		require.Equal(t, outage, count(`"leasecache: connected again" addr=`))
		require.Equal(t, outage, count("cannot connect"))
	}
}
