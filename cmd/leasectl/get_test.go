package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestValuesDoNotControlATerminal(t *testing.T) {
	for _, text := range []string{"", "größe\t1\r\n2\n"} {
		require.Equal(t, text, string(forTerminal([]byte(text))))
	}
	for value, shown := range map[string]string{"\x1b[2J": `"\x1b[2J"`, "a\rb": `"a\rb"`, "\u009b2J": `"\u009b2J"`, "\x9b2J": `"\x9b2J"`} {
		require.Equal(t, shown+"\n", string(forTerminal([]byte(value))))
	}
}
