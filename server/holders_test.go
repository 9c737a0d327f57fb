package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// join makes a holder with a lease, and returns its flag h.
func (p *testClient) join() string {
	reply := p.exchange("ln test N\n")
	require.Regexp(p.t, `^VA 0 L\d+ c1 X e\d+\n\n$`, reply)
	return "h" + strings.Fields(reply)[2][1:]
}

func TestSchedule_K7_CopyEndsBeforeItsValue(t *testing.T) {
	_, p := startNear(t)
	p.exchange("ms k 1 T10000\nv\n")
	for flags, seconds := range map[string]int{"": 8000, " R5000": 4000} {
		var millis int
		_, err := fmt.Sscanf(p.exchange("lg k "+p.join()+flags+"\n"), "HD N%d", &millis)
		require.NoError(t, err)
		require.InDelta(t, seconds, millis/1000, 60)
	}
}

func TestHoldersAndUsers(t *testing.T) {
	s, _ := startNear(t)
	setUsers(t, s, "ann read=a: write=a:", "bob read=a:")
	ann := dialAs(t, s, "ann")
	holder := ann.join()
	require.Equal(t, "HD\nHD N86400000\n", ann.exchange("ms a:1 1\nv\nlg a:1 "+holder+"\n"))
	require.Equal(t, "HD\n", dialAs(t, s, "bob").exchange("lg a:1 "+holder+"\n"))
	view, _, err := s.Inspect([]byte("a:1"))
	require.NoError(t, err)
	require.Len(t, view.Holders, 1)
	require.Contains(t, view.Holders[0].Origin, "ann")

	require.Equal(t, "CLIENT_ERROR this holder has no notice at that position\n", ann.exchange("ln test a9 "+holder+"\n"))
	require.NotContains(t, ann.exchange("ln test a1 "+holder+"\n"), " X")
	setUsers(t, s, "ann read=b:")
	require.Contains(t, ann.exchange("ln test a1 "+holder+"\n"), " X")
}

func TestHoldersTakeTheirMemoryFromTheValues(t *testing.T) {
	s, p := startNear(t)
	before := s.cache.Stats().Limit
	holder := p.join()
	for batch := 0; s.Snapshot().Holders.Bytes < s.cfg.Memory/holderShareOf/4; batch++ {
		var requests strings.Builder
		for i := range 500 {
			fmt.Fprintf(&requests, "ms %[1]d-%[2]d 1 q\nv\nlg %[1]d-%[2]d %s\n", batch, i, holder)
		}
		require.Contains(t, p.exchange(requests.String()), " N")
	}
	require.Eventually(t, func() bool { return s.cache.Stats().Limit < before-s.cfg.Memory/holderShareOf/8 }, time.Minute, time.Millisecond)
}
