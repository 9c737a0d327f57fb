package wire

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadReply(t *testing.T) {
	in := bufio.NewReader(strings.NewReader("VA 4 t5\r\na\r\nb\r\nVALUE k 0 1\r\nv\r\nLE L7 e100\r\n"))
	for _, data := range []string{"a\r\nb", "v"} {
		r, err := readReply(in)
		require.NoError(t, err)
		require.Equal(t, data, string(r.Data))
	}
	r, err := readReply(in)
	require.NoError(t, err)
	token, _ := r.Flag("L")
	require.Equal(t, "7", token)
	_, doubt := r.Flag("D")
	require.False(t, doubt)

	for text, want := range map[string]error{
		"\r\n": ErrMalformed, "VA x\r\n": ErrMalformed, "VA 1\r\nab\r\n": ErrMalformed,
		"VA 5\r\nab": io.ErrUnexpectedEOF, "HD": io.EOF, // a server that was killed
	} {
		_, err := readReply(bufio.NewReader(strings.NewReader(text)))
		require.ErrorIs(t, err, want, "%q", text)
	}
}
