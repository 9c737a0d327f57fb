package server

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkHotPath executes 16 pipelined requests of a connection, without the network. internal/test/bench/instructions
// counts its instructions.
func BenchmarkHotPath(b *testing.B) {
	conn := connect(b, start(b, nil)).Handler
	room := make([]byte, 64<<10)
	batches := func(format string) (all [64][]byte) {
		for i := range 16 * len(all) {
			all[i/16] = fmt.Appendf(all[i/16], format, fmt.Sprintf("product:%08d", i))
		}
		return all
	}
	set := "set %s 0 0 100\r\n" + strings.Repeat("v", 100) + "\r\n"
	for _, batch := range batches(set) {
		conn.Feed(batch, room)
	}
	for _, format := range []string{"get %s\r\n", "lg %s v f t c\r\n", set} {
		b.Run(strings.Fields(format)[0], func(b *testing.B) {
			all := batches(format)
			for i := 0; b.Loop(); i++ {
				if batch := all[i%len(all)]; conn.Feed(batch, room).Used != len(batch) {
					b.Fatal("the batch was not executed")
				}
			}
		})
	}
}
