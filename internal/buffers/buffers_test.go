package buffers

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBuffersHaveRoomAndWasteLittle(t *testing.T) {
	for n := 1; n < 2*most; n += 1 + n/13 {
		Put(make([]byte, n))
		b := Get(n)
		require.Empty(t, b)
		require.Equal(t, Size(n), cap(b))
		require.True(t, n <= cap(b) && cap(b) <= n+n/4, "%d bytes for %d", cap(b), n)
		Put(b)
	}
}

func TestAppendKeepsTheContent(t *testing.T) {
	var got, want []byte
	for i := range 200 {
		part := bytes.Repeat([]byte{byte(i)}, 50*i)
		got, want = Append(got, part), append(want, part...)
	}
	require.Equal(t, want, got)
}
