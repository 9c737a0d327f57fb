package client

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/tcpdial"
)

func TestNoErrorRepeatsThePasswordInAnAddress(t *testing.T) {
	for _, addr := range []string{"memcached://ann:secret@localhost:1", "ann:secret@localhost", "localhost:1?password=secret"} {
		_, err := New(Options{Addrs: []string{addr}})
		require.ErrorIs(t, err, ErrInvalid)
		require.ErrorContains(t, err, "Options.Password")
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestOnlyTheUsersDialSeesALogin(t *testing.T) {
	const given = "ann:secret@localhost"
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		assert.Equal(t, given, addr)
		return tcpdial.Dial(ctx, addr) // as package clienttls does
	}
	var log strings.Builder
	c, err := New(Options{Addr: given, Dial: dial, RequestTimeout: time.Minute, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	_, err = c.Peek(t.Context(), "key")
	require.NoError(t, c.Close())
	require.ErrorContains(t, err, "cannot contain a user or a password")
	require.NotContains(t, err.Error()+log.String(), "secret")
}

func TestAddressesThatDifferOnlyInTheirLoginsAreAllDialled(t *testing.T) {
	given := []string{"n1@bastion:22", "n2@bastion:22", "n3@bastion:22"}
	var dialled []string
	dial := func(_ context.Context, addr string) (net.Conn, error) {
		dialled = append(dialled, addr)
		return nil, net.ErrClosed
	}
	o, err := Options{Addr: given[0], Addrs: given, Dial: dial}.withDefaults()
	require.NoError(t, err)
	for _, shown := range o.Addrs {
		require.NotContains(t, given, shown)
		_, err := o.Dial(t.Context(), shown)
		require.ErrorIs(t, err, net.ErrClosed)
	}
	require.Equal(t, given, dialled)
}
