package system

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestRandomInput sends random bytes and damaged requests for some seconds. The process must then
// still serve and stop without an error. The log has the seed that repeats the bytes.
func TestRandomInput(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	seed, length := randomRun(t, 2*time.Second, 4*time.Second)
	p := process.Start(t, process.Options{Flags: []string{"--shards", "2", "--stall-timeout", "200ms"}})
	var wg sync.WaitGroup
	for worker := range uint64(4) {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, worker))
			for end := time.Now().Add(length); time.Now().Before(end); {
				sendGarbage(p.Listen, rng)
			}
		})
	}
	wg.Wait()
	require.True(t, p.Alive())
	c := dial(t, p.Listen)
	require.Equal(t, []string{"MN"}, send(t, c, "mn\r\n", 1))
	require.Contains(t, send(t, c, "lg a-key-of-its-own\r\n", 1)[0], "L")
	require.NoError(t, p.Stop())
	require.NotContains(t, p.Log(), "panic")
	require.NotContains(t, p.Log(), "DATA RACE")
}

// sendGarbage opens a connection, sends garbage, reads a little and closes it. The server may close the
// connection at any time, so errors are ignored.
func sendGarbage(addr string, rng *rand.Rand) {
	c, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(300 * time.Millisecond)) // if it fails, the calls below fail too
	for range 1 + rng.IntN(20) {
		var b []byte
		if rng.IntN(3) == 0 {
			b = make([]byte, rng.IntN(300))
			for i := range b {
				b[i] = byte(rng.Uint32())
			}
		} else {
			for range 1 + rng.IntN(4) {
				b = append(b, damaged(request(rng), rng)...)
			}
		}
		if _, err := c.Write(b); err != nil {
			return
		}
	}
	if rng.IntN(2) == 0 {
		_, _ = io.CopyN(io.Discard, c, 4096) // some clients read their replies
	}
}

// request returns a random valid request.
func request(rng *rand.Rand) []byte {
	key := fmt.Sprintf("key%d", rng.IntN(8))
	token := uint64(1+rng.IntN(3))<<40 + uint64(rng.IntN(50))
	body := strings.Repeat("x", rng.IntN(40))
	forms := []string{
		"lg KEY v f s t c k Oab\r\n", "lg KEY S R30 e20 D\r\n", "lg KEY w20 v\r\n", "lg KEY p q\r\n",
		"ls KEY SIZE LTOKEN T5 Gtag D c\r\nBODY\r\n", "ld KEY S5\r\n", "lw KEY F e20 Unonce\r\n", "lw KEY B e20\r\n",
		"lc KEY LTOKEN\r\n", "la KEY LTOKEN\r\n", "la KEY Unonce\r\n", "lt tag\r\n", "lf KEY LTOKEN\r\n", "lm\r\n", "lm m1\r\n",
		"ln client e100 a1\r\n", "get KEY KEY\r\n", "gets KEY\r\n", "set KEY 1 5 SIZE\r\nBODY\r\n",
		"add KEY 0 -1 SIZE noreply\r\nBODY\r\n", "replace KEY 0 0 SIZE\r\nBODY\r\n", "touch KEY 1\r\n", "delete KEY\r\n",
		"stats\r\n", "version\r\n", "flush_all\r\n", "verbosity 1\r\n", "mn\r\n", "set KEY 0 0 99999999\r\nBODY\r\n",
	}
	return []byte(strings.NewReplacer(
		"KEY", key, "TOKEN", strconv.FormatUint(token, 10), "SIZE", strconv.Itoa(len(body)), "BODY", body,
	).Replace(forms[rng.IntN(len(forms))]))
}

// damaged leaves half of the requests alone and breaks the others a little.
func damaged(b []byte, rng *rand.Rand) []byte {
	if len(b) == 0 || rng.IntN(2) == 0 {
		return b
	}
	at := rng.IntN(len(b))
	switch rng.IntN(5) {
	case 0:
		b[at] = byte(rng.Uint32())
	case 1:
		b = append(b[:at], b[at+1:]...)
	case 2:
		b = append(b[:at:at], append([]byte{byte(rng.Uint32())}, b[at:]...)...)
	case 3:
		b = b[:at]
	case 4:
		b = bytes.Replace(b, []byte(" "), []byte(" 18446744073709551616 "), 1)
	}
	return b
}
