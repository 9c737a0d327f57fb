package server

import (
	"bytes"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type lockedText struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// Each kind of client is logged once, with advice for its configuration.
func TestForeignClientsAreLoggedOnce(t *testing.T) {
	log := &lockedText{}
	s := start(t, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	for range 20 {
		for _, wire := range []string{"\x80\x01", "GET / HTTP/1.0\n\n"} {
			p := dial(t, s)
			p.send(wire)
			_, _ = io.Copy(io.Discard, p.nc) // fails with a reset if the client had sent more
		}
	}
	require.EqualValues(t, 20, s.Snapshot().Foreign["binary"])
	require.EqualValues(t, 20, s.Snapshot().Foreign["http"])
	text := log.String()
	require.Equal(t, 2, strings.Count(text, "connection closed"), text)
	require.Contains(t, text, "switch it to the text (ascii) or meta protocol")
	require.Contains(t, text, "use the admin port instead")

	s.AdvanceClock(time.Minute)
	p := dial(t, s)
	p.send("\x80\x01")
	_, _ = io.Copy(io.Discard, p.nc)
	require.Contains(t, log.String(), "not_logged=19")
}
