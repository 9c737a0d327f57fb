package protocol

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A key that is not one word gets one error, whatever it contains, and the connection is in
// step: the value is not parsed as a command.
func TestKeyCannotSetTheLength(t *testing.T) {
	keys := []string{
		"", "user name", "a 7", "a 7 0 300", "a 0 0 1", "a 0 0 1 noreply", "a noreply", "a 5 T0", "a L1 5", "1 2 3 4 5 6", " a  b ",
		strings.Repeat("word ", 40) + "end", strings.Repeat("0 ", 40) + "0", "a 2147483647", "a 99999999999", "a - b", "a\xff \x01",
	}
	for _, line := range []string{
		"set KEY 0 300 9", "add KEY 0 0 9", "replace KEY 5 -1 9", "append KEY 0 0 9", "prepend KEY 0 0 9", "cas KEY 0 300 9 77",
		"set KEY 0 300 9 noreply", "cas KEY 0 300 9 77 noreply", "lease-set KEY 77 0 300 9", "lease-set KEY 77 0 300 9 noreply",
		"ms KEY 9", "ms KEY 9 T300 F5 c q Oabc", "ls KEY 9 L77", "ls KEY 9 L77 T300 Gtag",
	} {
		for _, key := range keys {
			in := strings.Replace(line, "KEY", key, 1) + "\r\nflush_all\r\nmn\r\n"
			out, left := whole(t, Limits{}, in)
			require.Zero(t, left, "%q", in)
			require.Len(t, out, 2, "%q", in)
			require.Equal(t, Bad, out[0].st, "%q", in)
			require.Nil(t, out[0].req.Key, "%q", in)
			if strings.HasSuffix(line, noReply) {
				require.Empty(t, out[0].line, "%q", in)
			} else {
				require.Equal(t, "CLIENT_ERROR bad command line format\r\n", out[0].line, "%q", in)
			}
			require.Equal(t, VerbMN, out[1].req.Verb, "%q", in)
		}
	}
}

// A length that is too large, or none, is not taken from the key either.
func TestBadLengthBehindSplitKey(t *testing.T) {
	out, left := whole(t, Limits{MaxBody: 5}, "set a 7 0 1 6\r\nquit\r\n\r\nmn\r\n")
	require.Zero(t, left)
	require.Len(t, out, 2)
}

// The parser cannot find the end of such a value, which would run as commands.
func TestABadLengthClosesTheConnection(t *testing.T) {
	const format, length = "CLIENT_ERROR bad command line format\r\n", "CLIENT_ERROR bad data length\r\n"
	for line, want := range map[string]string{
		"set a 0 0 -1": format, "set a 0 0 11.0": format, "set a 0 0 x noreply": format, "set a 0 0 noreply": format,
		"set a 0 0 +1": format, "set a 0 0 000000000001": format, "set a 0 0 2147483646": format,
		"set a 0 0 18446744073709551615": format, "set a 0 0 18446744073709551617": format, "set a 7 0 4 2147483648": format,
		"append a 0 0 -1": format, "cas a 0 0 -1 5": format, "lease-set a 1 0 0 x": format,
		"ms a S2": format, "ms a x": format, "ms a -1": format, "ms a 2147483646": format, "ms a 000000000002": format, "ms 1 T0": format,
		"ls a L1": length, "ls a -1 L1": length, "ls a 2147483646 L1": length, "ls a 18446744073709551617 L": length,
	} {
		out, _ := whole(t, Limits{}, line+"\r\ndelete kept\r\n")
		require.Len(t, out, 2, line)
		require.Equal(t, want, out[0].line, line)
		require.Equal(t, Close, out[1].st, line)
		require.Equal(t, CloseBadLength.String(), out[1].line, line)
	}
}

// As in memcached, other words at the end of a store have no effect, and a line without one of
// its words has no data block.
func TestOtherWordsOfStores(t *testing.T) {
	require.Equal(t, "1", string(ready(t, "set a 0 0 1 extra\r\n1\r\n").Body))
	require.Equal(t, "1", string(ready(t, "set a 0 0 1 noreply noreply\r\n1\r\n").Body))
	require.Equal(t, "1", string(ready(t, "set  a  0  0  1  noreply  \r\n1\r\n").Body))
	for _, line := range []string{"set a 0 0", "set 0 0 1", "cas 0 0 1", "lease-set 7 0 0 1", "ms 1", "ls 1"} {
		out, _ := whole(t, Limits{}, line+"\r\nmn\r\n")
		require.Len(t, out, 2, line)
		require.Equal(t, VerbMN, out[1].req.Verb, line)
	}
}
