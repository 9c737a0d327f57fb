package server

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/transport"
)

func largeBody(size int, seed byte) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(i>>8) ^ byte(i) + seed
	}
	return b
}

// withLargeValues lets values have 8 MiB.
func withLargeValues(c *Config) { c.Memory, c.MaxItem = 512<<20, 8<<20 }

// Values of any size are stored as they were sent, by every command with a value, over both transports.
func TestLargeValues(t *testing.T) {
	process.NeedsTime(t)
	for _, loops := range []int{0, 2} {
		p := dial(t, start(t, func(c *Config) { withLargeValues(c); c.Loops = loops }))
		get := func(key string, want []byte) {
			p.send("get " + key + "\n")
			p.expect(fmt.Sprintf("VALUE %s 0 %d", key, len(want)))
			got := make([]byte, len(want)+2)
			for n := 0; n < len(got); {
				m, err := p.r.Read(got[n:])
				require.NoError(t, err)
				n += m
			}
			require.True(t, bytes.Equal(want, got[:len(want)]), key)
			p.expect("END")
		}
		for i, size := range []int{memory.LargeValue - 1, memory.LargeValue, 5_000_001, 8 << 20} {
			body := largeBody(size, byte(i))
			token := p.lease(fmt.Sprint("ls", i))
			// A small request comes before and behind each of them.
			for command, replies := range map[string][]string{
				"set k 0 0 %d":                         {"STORED"},
				"replace k 0 0 %d":                     {"STORED"},
				"add k 0 0 %d":                         {"NOT_STORED"},
				fmt.Sprint("ls ls", i, " %d L", token): {"HD"},
				"ms m %d":                              {"HD"},
			} {
				if command == "replace k 0 0 %d" || command == "add k 0 0 %d" {
					p.send("set k 0 0 1\n1\n")
					p.expect("STORED")
				}
				p.send(fmt.Sprintf("mn\n"+command+"\n", size))
				_, err := p.nc.Write(append(body[:size:size], "\r\nmn\r\n"...))
				require.NoError(t, err)
				p.expect(append(append([]string{"MN"}, replies...), "MN")...)
				if command == "set k 0 0 %d" || command == "replace k 0 0 %d" {
					get("k", body)
				}
			}
			get("m", body)
			get(fmt.Sprint("ls", i), body)
			p.send("delete k\ndelete m\n")
			p.expect("DELETED", "DELETED")
		}
	}
}

// A large value is stored in many turns, between which other connections have theirs. If the client is
// gone in the middle, nothing is left of it.
func TestLargeValueIsStoredInTurns(t *testing.T) {
	s := start(t, withLargeValues)
	f := connect(t, s)
	body := largeBody(8<<20, 1)
	request := fmt.Appendf(nil, "set k 0 0 %d\r\n%s\r\n", len(body), body)
	turns := 0
	for ; ; turns++ {
		b := f.Feed(request, nil)
		if b.State == transport.ReadMore {
			require.Equal(t, len(request), b.Used)
			require.Equal(t, "STORED\r\n", string(b.Replies))
			break
		}
		require.Equal(t, transport.Yield, b.State)
		require.Zero(t, b.Used)
		if turns == 20 {
			request = bytes.Clone(request)
		}
	}
	require.GreaterOrEqual(t, turns, 30)
	require.Contains(t, string(f.do([]byte("get k\r\n"))), string(body))

	items := s.cache.Stats().Items
	for range 5 {
		f.Feed(request, nil)
	}
	require.Equal(t, items+1, s.cache.Stats().Items)
	f.HungUp(request)
	require.Equal(t, items, s.cache.Stats().Items)
}

// A client that closes its connection in the middle of a large value leaves no memory behind.
func TestUnfinishedLargeValue(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		s := start(t, func(c *Config) { withLargeValues(c); c.Loops = loops })
		p := dial(t, s)
		p.send(fmt.Sprintf("set k 0 0 %d\n", 8<<20))
		_, err := p.nc.Write(make([]byte, 5<<20))
		require.NoError(t, err)
		require.Eventually(t, func() bool { return s.budget.Used() > 4<<20 }, time.Minute, time.Millisecond)
		require.NoError(t, p.nc.Close())
		require.Eventually(t, func() bool { return s.budget.Used() == 0 }, time.Minute, time.Millisecond)
	})
}
