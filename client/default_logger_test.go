package client

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWithoutALoggerWarningsGoToTheDefault(t *testing.T) {
	c, err := New(Options{Addr: "127.0.0.1:1"}) // it does not connect
	require.NoError(t, err)
	defer c.Close()
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	c.o.Logger.Info("connected again")
	c.o.Logger.Warn("cannot connect", "addr", "a")
	require.Contains(t, log.String(), `level=WARN msg="cannot connect" addr=a`)
	require.NotContains(t, log.String(), "connected again")
}
