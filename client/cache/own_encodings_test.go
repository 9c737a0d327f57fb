package cache_test

import (
	"bytes"
	"context"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
)

// visitor inherits AppendText, which JSON prefers to its MarshalText.
type visitor struct {
	netip.Addr
	IsGuest bool
}

func (v visitor) MarshalText() ([]byte, error) {
	return v.Addr.AppendText([]byte(map[bool]string{true: "guest "}[v.IsGuest]))
}

func (v *visitor) UnmarshalText(text []byte) error {
	text, v.IsGuest = bytes.CutPrefix(text, []byte("guest "))
	return v.Addr.UnmarshalText(text)
}

func TestAnInheritedAppendTextChangesNoValue(t *testing.T) {
	server := clienttest.Start(t)
	guest := []visitor{{netip.MustParseAddr("192.0.2.1"), true}}
	load := func(context.Context, int) ([]visitor, error) { return guest, nil }
	visitors := cache.New(server.Client(client.Options{}), "visitor", load)
	for range 3 {
		got, err := visitors.Get(t.Context(), 1)
		require.NoError(t, err)
		require.Equal(t, guest, got)
	}
	_, err := cache.New(server.Client(client.Options{Strict: true}), "visitor", load).Get(t.Context(), 1)
	require.ErrorContains(t, err, "give cache_test.visitor a method AppendText of its own")
}
