package server

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/shard"
)

type shownValue string

func (v *shownValue) ViewValue(flags uint32, value []byte) {
	*v = shownValue(fmt.Sprintf("VA %d f%d %s", len(value), flags, value))
}

// A peek never takes the short way, so it shows what the rules say.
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
		if s.owner.PlainHit(s.clock.Now(), shard.Hash(key), key, &shown) {
			hits++
			p.send(fmt.Sprintf("lg %s p v f\n", key))
			head := p.line()
			require.Regexp(t, "^VA", head, "step %d", i)
			require.EqualValues(t, head+" "+p.line(), shown, "step %d", i)
		}
	}
	require.Greater(t, hits, 500)
}

// A get of several keys has the replies and the counts of one get for each key, wherever its plain hits are.
func TestListHasTheRepliesOfItsKeys(t *testing.T) {
	s := start(t, nil)
	p, r := dial(t, s), rand.New(rand.NewPCG(1, 2))
	var keys []string
	for i := range 200 {
		key := fmt.Sprint("k", i)
		keys = append(keys, key)
		size := 1 + r.IntN(2)*r.IntN(30_000) // the replies fill several batches
		p.send(fmt.Sprintf("set %s %d 0 %d\n%s\n", key, i, size, strings.Repeat("v", size)))
		p.expect("STORED")
		if others := []string{"delete #", "md # I", "ld # S100", "lw # F Un e30000"}; r.IntN(8) == 0 {
			p.send(strings.ReplaceAll(others[r.IntN(len(others))], "#", key) + "\n")
			p.line()
		}
	}
	get := func(lists ...[]string) (replies []string, hits uint64) {
		before := s.stats.Of(protocol.VerbGet, stats.Hit)
		for _, list := range lists {
			p.send("get " + strings.Join(list, " ") + "\n")
			for line := p.line(); line != "END"; line = p.line() {
				replies = append(replies, line)
			}
		}
		return replies, s.stats.Of(protocol.VerbGet, stats.Hit) - before
	}
	want, wantHits := get(slices.Collect(slices.Chunk(keys, 1))...)
	require.Less(t, wantHits, uint64(len(keys)))
	for _, length := range []int{2, 17, len(keys)} {
		got, hits := get(slices.Collect(slices.Chunk(keys, length))...)
		require.True(t, slices.Equal(want, got), "lists of %d keys", length)
		require.Equal(t, wantHits, hits, "lists of %d keys", length)
	}
}
