package system

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestHandshakeFlood: slow handshakes and a flood of new ones do not delay a connected client, and
// do not keep out a new one.
func TestHandshakeFlood(t *testing.T) {
	process.NeedsQuiet(t)
	p := startClientPort(t, true, true, "--handshake-timeout", "1m")
	c := p.connect(t)
	alone := p99OfGets(t, c)

	hello := clientHello(t, p.tls)
	for i := range 300 {
		send(t, dial(t, p.Listen), string(hello[:i]), 0)
	}
	var flood sync.WaitGroup
	defer flood.Wait()
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	var answered atomic.Int64
	const flooders = 64
	for range flooders {
		flood.Go(func() {
			for ctx.Err() == nil {
				if abandonHandshake(p.Listen, hello) == nil {
					answered.Add(1)
				}
			}
		})
	}
	require.Eventually(t, func() bool { return answered.Load() > flooders }, patience, time.Millisecond)
	before, began := answered.Load(), time.Now()
	flooded := p99OfGets(t, c)
	rate := float64(answered.Load()-before) / time.Since(began).Seconds()
	began = time.Now()
	p.connect(t)
	t.Logf("p99 alone %v, beside %.0f handshakes a second %v; a new client took %v", alone, rate, flooded, time.Since(began))
	if process.QuietMachine() {
		require.Less(t, flooded, alone+2*time.Millisecond)
	}
}

// p99OfGets sends a get each millisecond, for a second.
func p99OfGets(t *testing.T, c net.Conn) time.Duration {
	var times []time.Duration
	for tick, end := time.Tick(time.Millisecond), time.Now().Add(time.Second); len(times) == 0 || time.Now().Before(end); <-tick {
		began := time.Now()
		require.Equal(t, []string{"END"}, send(t, c, "get k\r\n", 1))
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	return times[len(times)*99/100]
}

// clientHello returns the first message of a handshake. To repeat it costs only the server.
func clientHello(t *testing.T, config *tls.Config) []byte {
	client, server := net.Pipe()
	defer server.Close()
	go func() { _ = tls.Client(client, config).Handshake() }() // fails when the pipe is closed
	hello := make([]byte, 16<<10)
	n, err := server.Read(hello)
	require.NoError(t, err)
	return hello[:n]
}

// abandonHandshake disconnects as soon as the server has answered the hello.
func abandonHandshake(addr string, hello []byte) error {
	c, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience)) // if it fails, so does the write
	if _, err = c.Write(hello); err == nil {
		_, err = c.Read(make([]byte, 1))
	}
	return err
}
