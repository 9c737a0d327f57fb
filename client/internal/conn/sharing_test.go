package conn

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/protocol"
)

const testTrip = time.Millisecond

// serveLate replies in order, a round trip after each request. The key "large" has a large value, and "disk" a slow one.
func serveLate(nc net.Conn) {
	type reply struct {
		due  time.Time
		text string
	}
	replies := make(chan reply, 100)
	defer close(replies)
	go func() {
		for r := range replies {
			time.Sleep(time.Until(r.due))
			fmt.Fprint(nc, r.text)
		}
	}()
	for lines := bufio.NewScanner(nc); lines.Scan(); {
		words := strings.Fields(lines.Text())
		delay, size := testTrip, 1
		switch words[1] {
		case "large":
			delay, size = 3*testTrip, 100<<10
		case "disk":
			delay = 50 * testTrip
		}
		replies <- reply{time.Now().Add(delay), fmt.Sprintf("VA %d %s\r\n%s\r\n", size, words[len(words)-1], strings.Repeat("v", size))}
	}
}

func TestSmallRequestsShareAConnectionUnlessItWouldDelayThem(t *testing.T) {
	for ahead, c := range map[string]struct {
		lead  time.Duration
		dials int
	}{"small": {testTrip / 2, 1}, "large": {testTrip / 2, 2}, "disk": {5 * testTrip, 2}} {
		bubble.Test(t, func(t *testing.T) {
			var f Factory
			f.Init(Config{
				DialTimeout: time.Minute, StallTimeout: time.Minute, MaxValue: 1 << 20,
				NewError: func(_ string, _ bool, cause error) error { return cause },
				Dial: func(context.Context, string) (net.Conn, error) {
					near, far := net.Pipe()
					go serveLate(far)
					return near, nil
				},
			})
			p := f.NewPool(t.Context(), &Outage{Log: slog.Default()}, 4, false, nil)
			defer p.Close(io.EOF)
			read := func(key string) {
				on, err := p.Get(t.Context(), true)
				assert.NoError(t, err)
				k := f.NewCall(1, time.Now(), time.Minute)
				assert.NoError(t, k.Add(&protocol.Request{Verb: protocol.VerbMG, Echo: protocol.Echo{Flags: []byte("vO")}}, []byte(key)))
				assert.NoError(t, on.Do(t.Context(), k, func() Orphan { return nil }))
			}
			read("small")
			read(ahead)
			var first sync.WaitGroup
			defer first.Wait()
			first.Go(func() { read(ahead) })
			time.Sleep(c.lead)
			began := time.Now()
			read("small")
			require.Equal(t, testTrip, time.Since(began), ahead)
			require.EqualValues(t, c.dials, f.Dials.Load(), ahead)
		})
	}
}
