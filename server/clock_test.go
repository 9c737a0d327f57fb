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
	s := start(t, func(c *Config) { c.StallTimeout = 10 * time.Second })
	p := dial(t, s)
	value := strings.Repeat("v", 1<<20)
	p.send(fmt.Sprintf("set big 0 0 %d\n%s\nlw k F\n", len(value), value))
	p.expect("STORED")
	p.send("lc k L" + tokenOf(t, p.line()) + "\n") // from now on the keeper has a note of such intents
	p.expect("HD")
	const gets = 40
	p.send(strings.Repeat("get big\n", gets) + "lw k F e1000\n")
	time.Sleep(1500 * time.Millisecond)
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

// Applications write dates after 2038, and dates in milliseconds. These are more than 32 bits.
func TestDistantExpiryTimes(t *testing.T) {
	f := newTestExecutor(t)
	for _, at := range []string{"2147483648", "4102444800", "4133980799", "4294967296", "4294967297", "1797957761000", "9223372036854775807"} {
		for _, c := range []struct{ request, reply string }{
			{"set k 0 AT 1\r\n1\r\n", "STORED"}, {"replace k 0 AT 1\r\n1\r\n", "STORED"}, {"touch k AT\r\n", "TOUCHED"},
			{"gat AT k\r\n", "VALUE k 0 1\r\n1\r\nEND"}, {"mg k TAT\r\n", "HD"}, {"ms k 1 TAT\r\n1\r\n", "HD"},
			{"ma k TAT D0\r\n", "HD"}, {"flush_all AT\r\n", "OK"},
		} {
			request := strings.Replace(c.request, "AT", at, 1)
			require.Equal(t, c.reply+"\r\n", string(f.do([]byte(request))), request)
			reply := string(f.do([]byte("mg k t\r\n")))
			var left int64
			_, err := fmt.Sscanf(reply, "HD t%d", &left)
			require.NoError(t, err, "%s%s", request, reply)
			require.Greater(t, left, int64(365*24*60*60), request)
		}
		f.do([]byte("delete k\r\n"))
		token := tokenOf(t, string(f.do([]byte("lg k\r\n"))))
		f.do([]byte("ls k 1 L" + token + " T" + at + "\r\n1\r\n"))
		require.Equal(t, "HD s1\r\n", string(f.do([]byte("mg k s\r\n"))), at)
	}
}

// pylibmc sends a negative time without its sign, in 32 bits. Django uses -1 for "do not cache".
func TestNegativeExpiryTimesInUnsignedForm(t *testing.T) {
	f := newTestExecutor(t)
	do := func(request string) string { return string(f.do([]byte(request))) }
	for _, at := range []string{"4294967295", "4294967196", "4133980800"} {
		for _, c := range []struct {
			present bool
			request string
		}{
			{false, "set k 0 AT 1\r\n1"}, {false, "add k 0 AT 1\r\n1"}, {true, "replace k 0 AT 1\r\n1"}, {true, "cas k 0 AT 1 7\r\n1"},
			{true, "touch k AT"}, {true, "gat AT k"}, {true, "gats AT k"}, {true, "flush_all AT"},
			{true, "mg k TAT"}, {false, "mg k NAT"}, {true, "ms k 1 TAT\r\n1"}, {false, "ms k 1 MA NAT\r\n1"},
			{true, "md k I TAT"}, {true, "ma k TAT"}, {false, "ma k NAT"},
			{false, "ls k 1 LEASE TAT\r\n1"}, {false, "lease-set k TOKEN 0 AT 1\r\n1"},
		} {
			// It has the effect of the negative time itself.
			var replies [2]string
			for i, exptime := range []string{"-1", at} {
				do("delete k\r\n")
				request := strings.Replace(c.request, "AT", exptime, 1) + "\r\n"
				if c.present {
					require.Equal(t, "HD\r\n", do("ms k 1 E7\r\n1\r\n"))
				} else if request[0] == 'l' {
					token := tokenOf(t, do("lg k\r\n"))
					request = strings.NewReplacer("LEASE", "L"+token, "TOKEN", token).Replace(request)
				}
				replies[i], _, _ = strings.Cut(do(request), " ")
				require.NotContains(t, replies[i], "ERROR", request)
				require.Equal(t, "END\r\n", do("get k\r\n"), request)
			}
			require.Equal(t, replies[0], replies[1], c.request)
		}
	}
}
