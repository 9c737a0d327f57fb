package server

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A flush is logged, but not each of a loop.
func TestFlushIsLogged(t *testing.T) {
	var log lockedText
	s := start(t, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	p := dial(t, s)
	p.send("flush_all\nflush_all\nflush_all 100\nflush_all 100\nflush_all\n")
	p.expect("OK", "OK", "OK", "OK", "OK")
	require.Equal(t, 1, strings.Count(log.String(), "flushing all values"), log.String())

	s.AdvanceClock(time.Minute)
	p.exchange("flush_all 5\n")
	require.Contains(t, log.String(), "in=5s not_logged=4\n")
}
