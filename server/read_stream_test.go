package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// largeValues are keys of all nodes, each with its own value of one size.
type largeValues struct {
	keys []string
	size int
}

func roomy(c *Config) { c.Memory = 256 << 20 }

// storeLarge stores them in one pipeline.
func storeLarge(p *testClient, count, size int) largeValues {
	v := largeValues{size: size}
	for i := range count {
		key := fmt.Sprintf("large:%04d", i)
		v.keys = append(v.keys, key)
		p.send(fmt.Sprintf("set %s 0 0 %d\n%s\n", key, size, v.of(key)))
	}
	require.Equal(p.t, strings.Repeat("STORED\n", count), p.exchange(""))
	return v
}

func (v largeValues) of(key string) string { return strings.Repeat(key, v.size/len(key)) }

func (v largeValues) get() string { return "get " + strings.Join(v.keys, " ") + "\n" }

// expect reads the values. header has the key and the size as its arguments.
func (v largeValues) expect(p *testClient, header, end string) {
	p.t.Helper()
	for _, key := range v.keys {
		p.expect(fmt.Sprintf(header, key, v.size))
		require.True(p.t, v.of(key) == p.line(), "the value of %s", key)
	}
	p.expect(end)
}

func requireBudgetReturns(t *testing.T, n *node) {
	t.Helper()
	require.Eventually(t, func() bool { return n.budget.Used() == 0 }, time.Minute, time.Millisecond)
}

func TestLargeMultiGetThroughACluster(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 3, loops, roomy)
		p := dial(t, nodes[0].Server)
		v := storeLarge(p, 12, 900_000)
		p.send(v.get() + "delete " + strings.Join(v.keys, " noreply\ndelete ") + "\n" + v.get())
		v.expect(p, "VALUE %s 0 %d", "END") // no delete overtakes the reads that are repeated
		p.expect("DELETED", "END")
		require.NoError(t, p.nc.Close())
		requireBudgetReturns(t, nodes[0])
	})
}

func TestLargeMetaBatchThroughACluster(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 3, loops, roomy)
		v := storeLarge(dial(t, nodes[0].Server), 300, 100_000)
		for _, flags := range []string{" v k q\n", " v k T600\n"} { // the second cannot be repeated
			p := dial(t, nodes[0].Server)
			p.send("mg " + strings.Join(v.keys, flags+"mg ") + flags + "mn\n")
			v.expect(p, "VA %[2]d k%[1]s", "MN")
		}
	})
}

// Clients that do not read cost a few rounds of memory, not their replies, and lose nothing.
func TestSlowClientsOfLargeBatches(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 3, loops, roomy)
		fast := dial(t, nodes[0].Server)
		v := storeLarge(fast, 100, 300_000)
		var slow []*testClient
		for range 8 {
			p := dial(t, nodes[0].Server)
			p.shrinkSocket()
			p.send(v.get())
			slow = append(slow, p)
		}
		fast.send(v.get())
		v.expect(fast, "VALUE %s 0 %d", "END")
		require.Less(t, nodes[0].budget.Used(), int64(len(slow)*4<<20))
		v.expect(slow[0], "VALUE %s 0 %d", "END")
		for _, p := range append(slow, fast) {
			require.NoError(t, p.nc.Close())
		}
		requireBudgetReturns(t, nodes[0])
	})
}

func TestLargeBatchBehindAParkedRead(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 3, loops, roomy)
		p, holder := dial(t, nodes[0].Server), dial(t, nodes[0].Server)
		v := storeLarge(p, 12, 900_000)
		for owner := range 2 {
			key := keysOf("parked", owner, 3, 1)[0]
			token := holder.lease(key)
			p.send("lg " + key + " v w60000\n" + v.get())
			p.expectNothing(50 * time.Millisecond)
			holder.exchange("ls " + key + " 1 L" + token + "\nx\n")
			p.expectPrefix(p.line(), "VA 1")
			p.expect("x")
			v.expect(p, "VALUE %s 0 %d", "END")
		}
	})
}
