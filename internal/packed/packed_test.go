package packed

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnpackReversesPack(t *testing.T) {
	body := bytes.Repeat([]byte("body"), 100)
	for _, repairs := range [][]byte{nil, []byte("repairs")} {
		for _, above := range []int{0, 10, 1000} {
			data, isPacked := Pack(body, repairs, above)
			require.Equal(t, repairs != nil || above == 10, isPacked)
			require.Equal(t, above == 10, len(data) < len(body))
			if !isPacked {
				require.Equal(t, body, data)
				continue
			}
			gotBody, gotRepairs, err := Unpack(data)
			require.NoError(t, err)
			require.Equal(t, [][]byte{body, repairs}, [][]byte{gotBody, gotRepairs})
			_, err = inflate(data)
			require.Equal(t, repairs != nil, err != nil, "0.15.0 must not read an exact value")
		}
	}
}

func TestDamagedValues(t *testing.T) {
	for _, data := range []string{"", "\x07", "\x07\x02a", "\x07\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "\x0f", "\x0fabc"} {
		_, _, err := Unpack([]byte(data))
		require.Error(t, err, "%q", data)
	}
}
