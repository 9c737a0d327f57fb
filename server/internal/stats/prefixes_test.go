package stats

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPrefixesAreCountedConcurrently(t *testing.T) {
	var p Prefixes
	p.counting.Store(true)
	var working sync.WaitGroup
	for range 4 {
		working.Go(func() {
			for i := range 20_000 {
				p.Get(fmt.Appendf(nil, "p%d:k", i%100), i%2 == 0)
			}
		})
	}
	working.Wait()
	lines := strings.Split(strings.TrimSpace(string(p.Append(nil))), "\r\n")
	require.Len(t, lines, 100)
	for _, line := range lines {
		require.Regexp(t, ` get 800 hit (800|0) set 0 del 0$`, line)
	}
}
