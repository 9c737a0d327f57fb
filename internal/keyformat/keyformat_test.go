package keyformat

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/protocol"
)

func key(kind, tenant, id string) string {
	return Key(Kind(kind), Escape([]byte(Prefix(Kind(kind), tenant)), id, ""))
}

func TestSpellingOfKeys(t *testing.T) {
	require.Equal(t, "product:7", key("product", "", "7"))
	require.Equal(t, "a%3Ab%40c@d%3Ae%40f:g:h@i,%20%25%0A%7Fü", key("a:b@c", "d:e@f", "g:h@i, %\n\x7Fü"))
	require.Equal(t, "a%2Cb", string(Escape(nil, "a,b", FieldSeparator)))
	require.Equal(t, "k@t:"+strings.Repeat("x", 214), key("k", "t", strings.Repeat("x", 214)))
	require.Equal(t, "k:%hff882adcc30ab52b961ecdc17b2693a7e585bc6ea019fc7c1e012579872c32f4", key("k", "t", strings.Repeat("x", 215)))
}

func TestSpellingOfTags(t *testing.T) {
	require.Equal(t, "a:b%20c", Tag("a:b c", ""))
	require.Equal(t, "a@b:c%20d", Tag("a", "b:c d"))
	require.Equal(t, strings.Repeat("x", 30)+"@t", Tag(strings.Repeat("x", 30), "t"))
	require.Equal(t, "bf08df569bcc12905057a53a9e3e72cd", Tag(strings.Repeat("x", 31), "t"))
}

func TestUnescape(t *testing.T) {
	text := "%h+"
	for b := range 256 {
		text += string([]byte{byte(b)})
	}
	got, err := Unescape(string(Escape(nil, text, FieldSeparator)))
	require.NoError(t, err)
	require.Equal(t, text, got)

	_, err = Unescape(strings.TrimPrefix(key("k", "", text), "k:"))
	require.ErrorContains(t, err, "hash")
}

func TestLimitsLeaveRoomForANamespace(t *testing.T) {
	const namespace = protocol.MaxTag / 2
	require.Equal(t, protocol.MaxKey, namespace+MaxKey)
	require.Equal(t, protocol.MaxTag, namespace+MaxTag)
}
