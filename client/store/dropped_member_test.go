package store_test

import (
	"encoding/json/jsontext"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/store"
)

func TestChangeBesideANewerRelease(t *testing.T) {
	type newer struct {
		Items   []int
		Coupon  string
		Expires time.Time
	}
	type keeping struct {
		Items []int
		Rest  jsontext.Value `json:",embed"`
	}
	c, ctx := clienttest.Start(t).Client(client.Options{Strict: true}), t.Context()
	carts := store.New[int, newer](c, "cart", time.Hour)
	require.NoError(t, carts.Set(ctx, 1, newer{}))
	require.NoError(t, carts.Set(ctx, 2, newer{Coupon: "spring"}))
	check := func(id int, want newer, warnings int) {
		t.Helper()
		got, err := carts.Get(ctx, id)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.EqualValues(t, warnings, c.Stats().Warnings["dropped member"])
	}

	_, err := store.New[int, keeping](c, "cart", time.Hour).Change(ctx, 2, func(cart *keeping) error {
		cart.Items = []int{7}
		return nil
	})
	require.NoError(t, err)
	check(2, newer{Items: []int{7}, Coupon: "spring"}, 0)

	older := store.New[int, Cart](c, "cart", time.Hour)
	_, err = older.Change(ctx, 1, addItem(8))
	require.NoError(t, err)
	check(1, newer{Items: []int{8}}, 0)
	_, err = older.Change(ctx, 2, addItem(8))
	require.NoError(t, err)
	check(2, newer{Items: []int{7, 8}}, 1)
}
