package client

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// lines is a log for concurrent writers.
type lines struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all.Write(b)
}

func (l *lines) count(what string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.all.String(), what)
}

// TestOutageIsLoggedOnce: however many connections a node has, the log has one line for the
// start of an outage and one for its end.
func TestOutageIsLoggedOnce(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	var log lines
	var down atomic.Bool
	var tried atomic.Int32
	c := f.client(func(o *Options) {
		o.PoolSize, o.WaitConns = 4, 4
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if down.Load() {
				tried.Add(1)
				return nil, errors.New("refused")
			}
			var d net.Dialer
			return d.DialContext(ctx, "tcp", addr)
		}
	})
	all := func() (live int) {
		for _, p := range []*pool{only(c).shared, only(c).parked} {
			for i := range p.places {
				on, err := p.places[i].get(testCtx(t), p, true)
				if err == nil {
					_, _, err = c.askMap(testCtx(t), on) // after a reply, the next outage starts with short pauses
				}
				if err == nil {
					live++
				}
			}
		}
		return live
	}
	require.Equal(t, 8, all())
	require.Zero(t, log.count("connected again"), "there was no outage")

	for outage := 1; outage <= 2; outage++ {
		down.Store(true)
		tried.Store(0)
		require.Eventually(t, func() bool {
			f.hangUpAll() // again, as the server accepts connections later than the client has them
			all()
			return tried.Load() > 24
		}, time.Minute, 5*time.Millisecond)
		require.Equal(t, outage, log.count(`"leasecache: cannot connect" addr=`))
		down.Store(false)
		require.Eventually(t, func() bool { return all() == 8 }, time.Minute, 20*time.Millisecond)
		require.Equal(t, outage, log.count(`"leasecache: connected again" addr=`))
		require.Equal(t, outage, log.count("cannot connect"))
	}
}
