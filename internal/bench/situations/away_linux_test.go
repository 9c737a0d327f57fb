package situations

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
)

// The server is stopped by a signal, so its port accepts connections and nothing replies. 400 reads in 4 s have a
// deadline of 0.8 s, and a load takes 20 ms.
func BenchmarkSilentCache(b *testing.B) {
	p, c := start(b, client.Options{})
	q := query{takes: quick}
	require.True(b, get(b, c, "k", q.load).Cached)
	require.NoError(b, p.Signal(syscall.SIGSTOP))
	var failed atomic.Int64
	read := func(i int) {
		ctx, cancel := context.WithTimeout(b.Context(), 800*time.Millisecond)
		defer cancel()
		if _, err := c.Get(ctx, fmt.Sprint("k", i), q.load); err != nil {
			failed.Add(1)
		}
	}
	reportTime(b, slowest(300, 10*time.Millisecond, read), "slowest-first-3s")
	reportTime(b, slowest(100, 10*time.Millisecond, read), "slowest-later")
	report(b, failed.Load(), "failed-of-400")
	require.NoError(b, p.Signal(syscall.SIGCONT))
	reportTime(b, until(b, func() bool { return get(b, c, "k", q.load).Cached }), "until-cached-again")
}

func until(b *testing.B, done func() bool) time.Duration {
	return timed(func() { require.Eventually(b, done, time.Minute, 10*time.Millisecond) })
}

// The server is killed. The first update waits for it, and ten more follow.
func BenchmarkUpdatesWhileCacheIsAway(b *testing.B) {
	p, strict := start(b, client.Options{})
	lenient := connect(b, client.Options{Addr: p.Listen})
	require.NoError(b, p.Kill())
	measure := func(name string, update func()) {
		reportTime(b, timed(update), "first"+name)
		var later time.Duration
		for range 10 {
			later = max(later, timed(update))
		}
		reportTime(b, later, "later"+name)
	}
	measure("", func() {
		require.ErrorIs(b, strict.Update(b.Context(), []string{"k"}, writeNothing), client.ErrIntentUnavailable)
	})
	measure("-without-cache", func() {
		require.NoError(b, lenient.Update(b.Context(), []string{"k"}, writeNothing, client.AllowWithoutCache(nil)))
	})
}

// The client reaches one of three nodes through a mapped port, and none at its address in the shard map.
func BenchmarkMappedPort(b *testing.B) {
	cluster := process.StartCluster(b, process.Options{}, process.Options{}, process.Options{})
	cluster.AwaitEven()
	const mapped = "mapped.example:1"
	c := connect(b, client.Options{Addr: mapped, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		if addr != mapped {
			return nil, errors.New("no route to host")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", cluster.Listen(0))
	}})
	var q query
	cached, updated := 0, 0
	for i := range 200 {
		if get(b, c, fmt.Sprint("k", i%20), q.load).Cached {
			cached++
		}
		time.Sleep(2 * time.Millisecond)
	}
	for i := range 20 {
		if c.Update(b.Context(), []string{fmt.Sprint("k", i)}, writeNothing) == nil {
			updated++
		}
	}
	report(b, cached, "cached-of-200")
	report(b, updated, "updated-of-20")
}

// The server comes back without its data directory. The command is the one that the error of an update names.
func BenchmarkNewEmptyCache(b *testing.B) {
	listen, admin, leasectl := process.ReserveAddr(b), process.ReserveAddr(b), process.Binary(b, "leasectl")
	flags := []string{"--listen", listen, "--admin", admin}
	s := openShop(b, client.Options{}, flags...)
	update := func() error {
		return s.Update(b.Context(), []string{"1"}, s.write("UPDATE product SET cents = 130 WHERE id = 1"))
	}
	require.NoError(b, update())
	require.NoError(b, s.server.Kill())
	process.Start(b, process.Options{Flags: flags})
	right := 0
	for range 20 {
		if cents, cached := s.price(b, "1"); cents == "130" && !cached {
			right++
		}
	}
	report(b, right, "right-and-uncached-of-20")
	err := update()
	require.Error(b, err)
	named := regexp.MustCompile("`leasectl (fence install --retire [^`]+)`").FindStringSubmatch(err.Error())
	require.NotNil(b, named, err)
	out, err := exec.Command(leasectl, append(strings.Fields(named[1]), "--server", admin, "--postgres", s.dsn)...).CombinedOutput()
	require.NoError(b, err, "%s", out)
	reportTime(b, until(b, func() bool {
		_, cached := s.price(b, "1")
		return cached && update() == nil
	}), "from-command-to-recovery")
}
