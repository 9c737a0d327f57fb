package textfile

import (
	"encoding/binary"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

func encode(order binary.AppendByteOrder, text string) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

func TestDecode(t *testing.T) {
	const text, mark = "# für 𝄞\nkey = 1\n", "\uFEFF"
	for name, data := range map[string][]byte{
		"UTF-8":                       []byte(text),
		"UTF-8 with a mark":           []byte(mark + text),
		"UTF-16 with a mark":          encode(binary.LittleEndian, mark+text),
		"the other order with a mark": encode(binary.BigEndian, mark+text),
		"line ends of Windows":        []byte("# für 𝄞\r\nkey = 1\r\n"),
		"old line ends of the Mac":    []byte("# für 𝄞\rkey = 1\r"),
	} {
		require.Equal(t, text, Decode(data), name)
	}
	for _, same := range []string{"", "a", "ab", "a\x00b\x00", "a\x00b:c", "\x00\x00\x00\x00", "f\xfcr", "a\uFEFFb"} {
		require.Equal(t, same, Decode([]byte(same)), "%q", same)
	}
	require.True(t, IsGarbled(Decode([]byte{0xFF, 0xFE, 'a', 0, '\n'})), "a line end in UTF-8 was appended")
	require.False(t, IsGarbled(Decode([]byte("f\xfcr"))), "clients may send these bytes")
	require.Empty(t, Decode([]byte{0xFF, 0xFE}))
	require.Equal(t, "f\xfcr", Decode([]byte(mark+"f\xfcr")))
	require.Equal(t, "a\uFFFD", Decode([]byte{0xFF, 0xFE, 'a', 0, 'b'}), "the last character is incomplete")
}
