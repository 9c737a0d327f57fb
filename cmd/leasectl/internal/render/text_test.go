package render

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestValuesDoNotControlATerminal(t *testing.T) {
	for _, text := range []string{"", "größe\t1\r\n2\n"} {
		require.Equal(t, text, string(TerminalValue([]byte(text))))
	}
	for value, shown := range map[string]string{"\x1b[2J": `"\x1b[2J"`, "a\rb": `"a\rb"`, "\u009b2J": `"\u009b2J"`, "\x9b2J": `"\x9b2J"`} {
		require.Equal(t, shown+"\n", string(TerminalValue([]byte(value))))
	}
}

func TestUnits(t *testing.T) {
	for ms, want := range map[int64]string{0: "0.0s", 9950: "9.9s", 60_000: "60s", 3_600_000: "1h0m", 200_000_000: "2d"} {
		require.Equal(t, want, Millis(ms))
	}
	for n, want := range map[int64]string{0: "0 B", 10239: "10239 B", 10240: "10.0 KiB", 3 << 40: "3.0 TiB"} {
		require.Equal(t, want, Size(n))
	}
}
