//go:build !race

// A disk counts as hanging after two seconds. With the race detector, a busy machine can take longer
// than that to commit a value of 1 MiB.

package system

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheJournalShrinksWithItsValues(t *testing.T) {
	c, carts := nodeWithCarts(t, "--memory", "2GiB") // so its logs are large
	p, large := c.Nodes[0], strings.Repeat("x", 1<<20)
	for i := range 80 {
		require.Equal(t, "STORED\r\n", replies(t, p.Listen, fmt.Sprintf("set cart:large%d 0 0 %d\r\n%s\r\n", i, len(large), large)))
	}
	leasectl(t, p, "flush", "--prefix", "cart:large")
	for deadline := time.Now().Add(3 * time.Minute); journalBytes(c) > 32<<20; time.Sleep(10 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "the journal still has %d bytes", journalBytes(c))
		require.Equal(t, "STORED\r\n", replies(t, p.Listen, "set cart:new 0 0 1\r\nx\r\n"))
	}
	require.NoError(t, p.Kill())
	c.Start(0)
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))
	require.Equal(t, "EN\r\nHD\r\n", replies(t, c.Listen(0), "mg cart:large1\r\nmg cart:new\r\n"))
}
