package server

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// With the time of the first requests, the intent would expire before its writer gets the
// reply.
func TestClockIsReadAfterWaitingForTheClient(t *testing.T) {
	t.Parallel()
	s := start(t, func(c *Config) { c.StallTimeout = 24 * time.Hour })
	p := dial(t, s)
	value := strings.Repeat("v", 1<<20)
	p.send(fmt.Sprintf("set big 0 0 %d\n%s\nlw k F\n", len(value), value))
	p.expect("STORED")
	p.send("lc k L" + tokenOf(t, p.line()) + "\n") // from now on the keeper has a note of such intents
	p.expect("HD")
	const gets = 40 // far more than the sockets hold, so the intent waits for the client
	p.send(strings.Repeat("get big\n", gets) + "lw k F e60000\n")
	_, err := p.r.Peek(1) // the first requests have their time
	require.NoError(t, err)
	s.AdvanceClock(time.Hour)
	for range gets {
		p.expect(fmt.Sprintf("VALUE big 0 %d", len(value)))
		_, err := io.CopyN(io.Discard, p.r, int64(len(value)+2))
		require.NoError(t, err)
		p.expect("END")
	}
	token := tokenOf(t, p.line())
	p.send("lc k L" + token + "\n")
	p.expect("HD")
}

func TestAdvanceClock(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	p := dial(t, s)
	day := time.Now().Unix() + int64(24*time.Hour/time.Second)
	p.send("lw written F e60000\nset old 0 3600 1\nx\nset kept 0 7200 1\nx\n")
	tokenOf(t, p.line())
	p.expect("STORED", "STORED")
	key := []byte("read")
	holder, parked := make(answers, 1), make(answers, 1)
	require.NoError(t, s.owner.Lease(s.clock.Now(), shard.Hash(key), key, lease.Read{}, holder))
	require.NoError(t, s.owner.Lease(s.clock.Now(), shard.Hash(key), key, lease.Read{Wait: 2 * int64(time.Hour)}, parked))
	require.Equal(t, lease.Granted, (<-holder).Kind)
	require.Empty(t, parked)

	s.AdvanceClock(time.Hour)
	require.Len(t, parked, 1, "the read waits for a timer")
	require.Equal(t, lease.Granted, (<-parked).Kind)
	p.send("lg written\nget old kept\n")
	p.expect("QU X", "VALUE kept 0 1", "x", "END")

	s.AdvanceClock(24 * time.Hour)
	p.send(fmt.Sprintf("set dated 0 %d 1\nx\nget dated\n", day))
	p.expect("STORED", "END")

	now := s.clock.Now()
	s.AdvanceClock(-time.Hour)
	require.GreaterOrEqual(t, s.clock.Now(), now)
}

// answers is a reader that records its answer.
type answers chan lease.Answer

func (r answers) Answer(a *lease.Answer) { r <- *a }
func (r answers) Park() lease.Reader     { return r }
