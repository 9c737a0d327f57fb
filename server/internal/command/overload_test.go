package command

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A write that leadingLines took for a read would be rejected, and could leave a stale value.
func TestLeadingLines(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 20_000 {
		prefix := []string{"get ", "lg ", "lease-get "}[random.IntN(3)]
		text := ""
		for range random.IntN(8) {
			text += []string{prefix, prefix, prefix, prefix, "", "gets ", "lease-set ", "lease-gets ", "ld "}[random.IntN(9)]
			for range random.IntN(20) {
				text += []string{"k", "k", "k", "\r", "\x0b", "\x8a", "\x00", " "}[random.IntN(8)]
			}
			text += "\n"
		}
		text = text[:len(text)-random.IntN(min(3, len(text))+1)] + strings.Repeat("x", 8)
		end, most := random.IntN(len(text)+1), random.IntN(9)
		wantLines, wantSize := 0, 0
		for line := range strings.Lines(text) {
			if wantLines == most || wantSize >= end || !strings.HasPrefix(line, prefix) || !strings.HasSuffix(line, "\n") {
				break
			}
			wantLines, wantSize = wantLines+1, wantSize+len(line)
		}
		lines, size := leadingLines([]byte(text), prefix, end, most)
		require.Equal(t, [2]int{wantLines, wantSize}, [2]int{lines, size}, "%q, end %d, most %d", text, end, most)
	}
}
