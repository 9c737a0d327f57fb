package protocol

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryByteAtEveryPlaceOfAKey(t *testing.T) {
	for _, others := range []byte{'!', '~', 0x80, 0xff} {
		for length := 1; length < 20; length++ {
			for i := range length * 256 {
				key, c := bytes.Repeat([]byte{others}, length), byte(i)
				if key[i/256] = c; PlainKey(key) != (c > ' ' && c != 0x7f) {
					t.Fatalf("%q", key)
				}
			}
		}
	}
}

func TestShortNumbers(t *testing.T) {
	for n := range uint64(1100) {
		require.Equal(t, fmt.Sprintf(" %d", n), string(appendField(nil, n)))
	}
}
