package client

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const denied = "CLIENT_ERROR access denied: ann lacks a right"

func mustNotWrite(t *testing.T) func(context.Context, Intents) error {
	return func(context.Context, Intents) error {
		t.Error("the update wrote")
		return nil
	}
}

func TestDeniedRequests(t *testing.T) {
	f, ctx := newFake(t), testCtx(t)
	for _, verb := range []string{"lg", "ld", "lw"} {
		f.on(verb, denied)
	}
	var log strings.Builder
	c := f.client(func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	l := &loads{value: Value{Data: []byte("v")}}
	for range 2 {
		v, err := c.Get(ctx, "k", l.load)
		require.NoError(t, err)
		require.Equal(t, "v", string(v.Data))
	}
	require.Equal(t, 1, strings.Count(log.String(), "ann lacks a right"))
	require.ErrorIs(t, c.Invalidate(ctx, "k"), ErrDenied)
	err := c.Update(ctx, []string{"k"}, mustNotWrite(t), AllowWithoutCache(new(WithoutCache)))
	require.ErrorIs(t, err, ErrDenied)
	require.ErrorIs(t, err, ErrIntentUnavailable)
	require.NotErrorIs(t, err, ErrUnavailable)

	require.Len(t, f.seen("lg", "ld", "lw"), 4, "nothing is retried")
	require.EqualValues(t, 2, c.Stats().Dials) // one for reads, one for writes
	require.False(t, only(c).InTrouble)

	_, err = f.client(func(o *Options) { o.RequireCache = true }).Get(ctx, "k", l.load)
	require.ErrorIs(t, err, ErrDenied)
}

// A denied fill leaves the lease open, and other readers would wait for it.
func TestDeniedFillReleasesLease(t *testing.T) {
	for _, lease := range []string{"LE L70 e60000", "LE L70 e60000 D70"} {
		f := newFake(t)
		f.on("lg", lease)
		f.on("ls", denied)
		c := f.client(func(o *Options) { o.Fencer, o.RequireCache = new(fencer), true })
		want := Value{Data: []byte("v")}
		v, err := c.Get(testCtx(t), "k", (&loads{value: want}).load)
		require.NoError(t, err)
		require.Equal(t, want, v)
		require.True(t, f.eventually("la", 1)[0].has("L70"))

		_, err = c.GetMulti(testCtx(t), []string{"m"}, func(context.Context, []string) (map[string]Value, error) {
			return map[string]Value{"m": want}, nil
		})
		require.NoError(t, err)
		require.Equal(t, "m", f.eventually("la", 2)[1].key)
	}
}

// A cache that demands TLS is not away: other clients read from it.
func TestDeniedPlaintextIsNoOutage(t *testing.T) {
	f := newFake(t)
	f.handle(func(query) (string, bool) { return "ERROR TLS required", true })
	err := f.client().Update(testCtx(t), []string{"k"}, mustNotWrite(t), AllowWithoutCache(new(WithoutCache)), WithRetryFor(0))
	require.ErrorIs(t, err, ErrTLS)
}

// An overloaded cache is not away either, and more requests would not help it.
func TestOverloadIsNoOutage(t *testing.T) {
	f := newFake(t)
	f.on("lg", "SERVER_ERROR overloaded")
	c := f.client(func(o *Options) { o.RequireCache = true })
	_, err := c.Get(testCtx(t), "k", new(loads).load)
	require.ErrorIs(t, err, ErrUnavailable)
	require.Len(t, f.seen("lg"), 1)
	f.on("lw", "SERVER_ERROR unavailable: nothing was done")
	err = c.Update(testCtx(t), []string{"k"}, mustNotWrite(t), AllowWithoutCache(new(WithoutCache)), WithRetryFor(0))
	require.ErrorIs(t, err, ErrIntentUnavailable)
}
