package cache_test

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	stores "github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// sealed stands for a codec that encrypts: its result hides the value, and differs each time.
var sealed = cache.Codec(
	func(value any) ([]byte, error) {
		data, err := json.Marshal(value)
		return base64.StdEncoding.AppendEncode([]byte(rand.Text()[:8]), data), err
	},
	func(data []byte, into any) error {
		data, err := base64.StdEncoding.AppendDecode(nil, data[8:])
		if err != nil {
			return err
		}
		return json.Unmarshal(data, into)
	},
)

func TestACodecGetsBytes(t *testing.T) {
	secret := []byte("secret")
	require.NotContains(t, string(keepsMeaning(t, secret, whole, sealed).Value), "secret")
	bypasses(t, secret, "unencodable", "type Secret []byte", sealed, cache.NoFingerprint())

	const flagsOf015 = 0x18f0000
	for _, flags := range []uint32{flagsOf015, 0} {
		c := clienttest.New(t)
		values := cache.New(c, "value", constant(secret), sealed)
		store(t, c, values.Key(1), `12345678`+base64.StdEncoding.EncodeToString([]byte(`"b2xk"`)), client.FillOptions{Flags: flags})
		require.Equal(t, secret, get(t, values, 1), "bytes that have not passed through the codec are loaded again")
	}
}

func TestAStoreReadsButDoesNotWriteBytesUnderACodec(t *testing.T) {
	c := clienttest.New(t)
	require.NoError(t, stores.New[int, []byte](c, "token", time.Hour).Set(t.Context(), 1, []byte("old")))
	tokens := stores.New[int, []byte](c, "token", time.Hour, sealed)
	err := tokens.Set(t.Context(), 1, []byte("new"))
	require.ErrorIs(t, err, stores.ErrCodec)
	require.ErrorContains(t, err, "type Secret []byte")
	token, err := tokens.Get(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, "old", string(token))
}

func TestCheckFreshnessComparesDecodedValues(t *testing.T) {
	for name, options := range map[string][]cache.Option{"sealed": {sealed}, "near": {sealed, cache.Near()}, "gob": {cache.Gob()}, "json": nil} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clienttest.New(t)
				var price, fresh, old atomic.Int64
				c.Observe(client.Observer{Freshness: func(_ context.Context, _ string, staleFor time.Duration) {
					map[bool]*atomic.Int64{false: &fresh, true: &old}[staleFor > 0].Add(1)
				}})
				c.CheckFreshness(client.FreshnessOptions{Share: 1, Grace: -1})
				values := cache.New(c, "value", func(context.Context, int) (map[int]int64, error) {
					return map[int]int64{1: price.Load(), 2: 2, 3: 3, 4: 4}, nil
				}, options...)
				read := func() {
					for range 10 {
						get(t, values, 1)
						time.Sleep(2 * time.Second)
					}
				}
				read()
				require.Positive(t, fresh.Load())
				require.Zero(t, old.Load())
				price.Add(1)
				read()
				require.Positive(t, old.Load())
			})
		})
	}
}
