package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

type shownValue string

func (v *shownValue) ViewValue(flags uint32, value []byte) {
	*v = shownValue(fmt.Sprintf("VA %d f%d %s", len(value), flags, value))
}

// lg never takes the short way, so it shows what the rules say.
func TestPlainHitsFollowTheRules(t *testing.T) {
	s := start(t, nil)
	p, r, key := dial(t, s), rand.New(rand.NewPCG(1, 2)), []byte("k")
	requests := []string{
		"set k 7 0 1\na", "set k 0 1000 2\nbb", "ms k 1 E9\nc", "append k 0 0 1\nd", "touch k -1", "delete k", "md k I", "ld k S100",
		"lg k", "ls k 1 L# Gt\ne", "ls k 1 L#\nf", "lt t", "lw k F Un e30000", "la k Un R", "la k Un", "flush_all",
	}
	token, hits := "1", 0
	for i := range 6000 {
		if i%8 == 0 { // a void lease is remembered for a minute
			key = fmt.Appendf(nil, "k%d", i)
		}
		p.send(strings.NewReplacer("#", token, " k", " "+string(key)).Replace(requests[r.IntN(len(requests))]) + "\n")
		if reply := strings.Fields(p.line()); reply[0] == "LE" {
			token = reply[1][1:]
		}
		var shown shownValue
		if s.owner.PlainHit(s.clock.now(), shard.Hash(key), key, &shown) {
			hits++
			p.send(fmt.Sprintf("lg %s p v f\n", key))
			head := p.line()
			require.Regexp(t, "^VA", head, "step %d", i)
			require.EqualValues(t, head+" "+p.line(), shown, "step %d", i)
		}
	}
	require.Greater(t, hits, 500)
}
