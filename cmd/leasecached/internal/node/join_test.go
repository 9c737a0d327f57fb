package node

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// With the real ports of a node: --join to its client port or admin port names that port.
func TestJoinToTheWrongPort(t *testing.T) {
	t.Parallel()
	other := newRealHarness()
	ctx, stop := context.WithCancel(t.Context())
	ended := awaitReady(t, other.Command, func() error { return other.execute(ctx, freePorts) })
	for addr, want := range map[string]string{other.Addr(): "is a port for clients", other.AdminAddr(): "is an HTTP port"} {
		h := newRealHarness()
		ctx, stop := context.WithCancel(t.Context())
		result := make(chan error, 1)
		go func() {
			result <- h.execute(ctx, []string{"--data-dir", t.TempDir(), "--cluster", "127.0.0.1:0", "--listen", "127.0.0.1:0", "--admin", "none", "--join", addr})
		}()
		require.Eventually(t, func() bool { return strings.Contains(h.stderr.String(), addr+" "+want) }, time.Minute, 10*time.Millisecond)
		stop()
		require.NoError(t, <-result)
	}
	stop()
	require.NoError(t, <-ended)
}

func TestANameOnLoopbackGetsAWarning(t *testing.T) {
	for _, c := range []struct {
		name, listening string
		warns           bool
	}{
		{"cache1", "127.0.1.1:11213", true},
		{"cache1", "[::1]:11213", true},
		{"cache1", "10.0.0.1:11213", false},
		{"localhost", "127.0.0.1:11213", false},
		{"", "127.0.1.1:11213", false},
	} {
		var log strings.Builder
		warnLoopbackName(slog.New(slog.NewTextHandler(&log, nil)), c.name, c.listening)
		require.Equal(t, c.warns, strings.Contains(log.String(), "/etc/hosts"), c)
	}
}
