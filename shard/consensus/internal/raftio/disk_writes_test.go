package raftio

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestDiskWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ended := make(chan struct{})
		changes := 0
		d := diskWrites{log: slog.New(slog.DiscardHandler), ended: ended, changed: func() { changes++ }}

		results := []error{errors.New("interrupted"), nil}
		require.NoError(t, d.do(func() error { r := results[0]; results = results[1:]; return r }))
		require.Zero(t, changes, "it was over at the next try")

		go func() { time.Sleep(time.Minute); close(ended) }()
		require.ErrorIs(t, d.do(func() error { return syscall.EIO }), errEnding)
		require.ErrorIs(t, d.err(), syscall.EIO)
		require.Equal(t, 1, changes)
	})
}
