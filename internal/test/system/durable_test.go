package system

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard/consensus"
)

func durableNode(flags ...string) process.Options {
	return process.Options{Flags: append([]string{"--shards", "16"}, flags...)}
}

func durableCluster(t *testing.T, nodes ...process.Options) *process.Cluster {
	process.NeedsCluster(t)
	t.Parallel()
	c := process.StartCluster(t, nodes...)
	c.AwaitEven()
	if len(nodes) > 2 {
		c.AwaitVoters()
	}
	return c
}

func requireRefusal(t *testing.T, p *process.Process, reason string, args ...string) {
	t.Helper()
	said, err := exec.Command(process.Binary(t, "leasectl"), append(args, "--server", p.Admin)...).CombinedOutput()
	require.Error(t, err, "%s", said)
	require.Contains(t, string(said), reason)
}

func TestDeclaringAndRemoving(t *testing.T) {
	p := durableCluster(t, durableNode("--lease-only", "price:")).Nodes[0]
	carts, rows := storeValues(t, p, numbered("cart:", 100)), storeValues(t, p, numbered("car", 100))
	require.Contains(t, leasectl(t, p, "durable", "add", "cart:", "cart:1", "job:"), "a single node has no backup")
	for reason, prefix := range map[string]string{
		"--lease-only": "price:7", "contains the durable": "car", "uses itself": "s", "without spaces": "a b", "no pattern": "a*",
	} {
		requireRefusal(t, p, reason, "durable", "add", prefix)
	}
	require.Contains(t, leasectl(t, p, "flush", "--prefix", "car"), "the durable keys stay: cart:")
	require.Zero(t, hitsOf(t, p, rows))
	leasectl(t, p, "flush", "--doubt")
	requireRefusal(t, p, "leasectl fence run --all", "durable", "add", "other:")
	require.Equal(t, 100, hitsOf(t, p, carts))
	require.Equal(t, "QU e1000\r\n", replies(t, p.Listen, "lg cart:1 p\r\n"), "it shows no doubt")
	require.Equal(t, 100, strings.Count(leasectl(t, p, "keys"), "durable"))
	require.Equal(t, 100, strings.Count(replies(t, p.Listen, "lru_crawler metadump all\r\n"), "key=cart"))
	require.Contains(t, leasectl(t, p, "inspect", carts[0]), "backup: none")
	require.Contains(t, leasectl(t, p, "get", carts[0]), valueOf(carts[0]))
	require.NotContains(t, leasectl(t, p, "trace", carts[0]), "flush")

	leasectl(t, p, "flush", "--prefix", carts[99])
	invalidateValues(t, p, carts[:1])
	requireRefusal(t, p, "has 98 values", "durable", "remove", "cart:")
	requireRefusal(t, p, "was not declared", "durable", "remove", "cart")
	leasectl(t, p, "durable", "remove", "job:")
	require.Equal(t, 98, hitsOf(t, p, carts))
	leasectl(t, p, "durable", "remove", "cart:", "--force")
	require.Zero(t, hitsOf(t, p, carts))
}

func TestFollowedAndDurablePrefixesStayApart(t *testing.T) {
	p := durableCluster(t, durableNode()).Nodes[0]
	follow := func(prefix string) string {
		_, reply := postAdmin(t, p, "follow", `{"rules": "r", "database": "d", "prefixes": ["`+prefix+`"]}`)
		return reply
	}
	leasectl(t, p, "durable", "add", "cart:")
	require.Contains(t, follow("car"), "overlaps the durable prefix")
	follow("product:")
	requireRefusal(t, p, "overlaps the followed prefix", "durable", "add", "product:7")
}

func TestRefusedStoresLeaveTheDurableValue(t *testing.T) {
	p := durableCluster(t, durableNode()).Nodes[0]
	leasectl(t, p, "durable", "add", "cart:")
	set := func(id, size int) string {
		return replies(t, p.Listen, fmt.Sprintf("set cart:%d 0 0 %d\r\n%s\r\n", id, size, strings.Repeat("x", size)))
	}
	for id := 0; set(id, 500_000) == "STORED\r\n"; id++ {
		require.Less(t, id, 50)
	}
	require.Contains(t, set(0, 900_000), "the room for durable keys is full")
	require.Contains(t, set(0, 2_000_000), "too large")
	c, err := client.New(client.Options{Addr: p.Listen, RequestTimeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	require.ErrorIs(t, store.New[int, []byte](c, "cart", 0).Set(t.Context(), 0, make([]byte, 900_000)), store.ErrFull)
	require.Equal(t, "HD s500000\r\nDELETED\r\n", replies(t, p.Listen, "mg cart:0 s\r\ndelete cart:1\r\n"))
	require.Equal(t, "STORED\r\n", set(0, 900_000))
}

func TestTheSecondNodeOutwaitsTheOnlyVoter(t *testing.T) {
	c := durableCluster(t, durableNode("--warm-restart", "0s"), durableNode("--warm-restart", "0s"))
	voter := c.Leader()
	other := c.Nodes[1-voter]
	carts, rows := storeValues(t, other, numbered("cart:", 100)), storeValues(t, other, numbered("row:", 100))
	leasectl(t, other, "durable", "add", "cart:")
	require.NoError(t, c.Nodes[voter].Kill())
	require.Contains(t, send(t, dial(t, other.Listen), "get "+strings.Join(carts, " ")+"\r\n", 1)[0], "SERVER_ERROR unavailable")
	c.Start(voter)
	require.Equal(t, 100, hitsOf(t, other, carts))
	require.Zero(t, hitsOf(t, other, rows), "--warm-restart still limits the copies")
}

func TestAListOfDurableKeysWaitsForTheTakeover(t *testing.T) {
	for _, fault := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		t.Run(fault.String(), func(t *testing.T) {
			c := durableCluster(t, durableNode(), durableNode(), durableNode())
			leader := c.Leader()
			p, lost := c.Nodes[leader], c.Nodes[(leader+1)%3]
			get := "gets " + strings.Join(storeValues(t, p, numbered("cart:", 100)), " ") + "\r\n"
			before := replies(t, p.Listen, get)
			leasectl(t, p, "durable", "add", "cart:")
			require.Contains(t, leasectl(t, p, "durable"), "all 16 shards have a backup")
			if fault == syscall.SIGSTOP {
				process.Pause(t, lost.PID())
				defer func() { require.NoError(t, lost.Kill()) }()
			} else {
				require.NoError(t, lost.Kill())
			}
			after := send(t, dial(t, p.Listen), get, strings.Count(before, "\n"))
			require.Equal(t, strings.Fields(before), strings.Fields(strings.Join(after, " ")), "with the same CAS numbers")
			leasectl(t, p, "forget", fmt.Sprint("n", (leader+1)%3+1))
			require.Contains(t, leasectl(t, p, "durable"), "all 16 shards have a backup")
		})
	}
}

func TestForgetEndsTheWaitForTheOnlyCopies(t *testing.T) {
	c := durableCluster(t, slices.Repeat([]process.Options{durableNode("--shards", "64")}, 5)...)
	leader := c.Leader()
	p, one, other := c.Nodes[leader], (leader+1)%5, (leader+2)%5
	leasectl(t, p, "durable", "add", "cart:")
	require.NoError(t, errors.Join(c.Nodes[one].Kill(), c.Nodes[other].Kill()))
	require.Eventually(t, func() bool { return strings.Count(leasectl(t, p, "nodes"), "down") == 2 }, patience, 100*time.Millisecond)
	require.Zero(t, metric(t, p, "leasecache_durable_lost_shards_total"))

	require.Contains(t, leasectl(t, p, "forget", fmt.Sprint("n", one+1)), fmt.Sprint("n", other+1, " is down too"))
	leasectl(t, p, "forget", fmt.Sprint("n", other+1))
	require.Contains(t, leasectl(t, p, "durable"), "all 64 shards have a backup")
	require.Positive(t, metric(t, p, "leasecache_durable_lost_shards_total"))
}

// 1 An owner and its backup crash. 2 The cluster gives up waiting, and their shards begin empty. 3 Both return with all values.
func TestSchedule_D13_OnlyDurableKeysWaitForTheirDisks(t *testing.T) {
	c := durableCluster(t, slices.Repeat([]process.Options{durableNode("--shards", "64")}, 5)...)
	leader := c.Leader()
	p, one, other := c.Nodes[leader], (leader+1)%5, (leader+2)%5
	leasectl(t, p, "durable", "add", "cart:")
	carts := storeValues(t, p, numbered("cart:", 300))
	killAtOnce(t, []*process.Process{c.Nodes[one], c.Nodes[other]})
	require.Eventually(t, func() bool { return strings.Contains(p.Log(), "wait for it") }, time.Minute+patience, 100*time.Millisecond)
	c.Await("the shards have owners", func() error { return lacks(replies(t, p.Listen, "lt any\r\n"), "HD") })
	require.Equal(t, 300, hitsOf(t, p, storeValues(t, p, numbered("row:", 300))))
	requireRefusal(t, p, "shards wait for", "doctor")
	got := replies(t, p.Listen, "get "+strings.Join(carts, "\r\nget ")+"\r\n")
	waiting := strings.Count(got, protocol.TextDurableAway)
	require.Positive(t, waiting)
	require.Equal(t, len(carts), waiting+strings.Count(got, "VALUE "), "none is a miss")
	down := fmt.Sprintf("(n%d, n%d)", min(one, other)+1, max(one, other)+1)
	for _, command := range []string{
		"durable narrow cart: cart:a", "durable remove cart:", "durable add job:", "flush --prefix cart:none", "keys cart:", "keys",
	} {
		requireRefusal(t, p, down, strings.Fields(command)...)
	}
	for _, command := range []string{"durable add cart:", "flush --prefix row:", "flush", "keys row:"} {
		leasectl(t, p, strings.Fields(command)...)
	}

	leasectl(t, p, "forget", fmt.Sprint("n", one+1))
	c.Start(other)
	c.Await("the values return", func() error {
		said, _ := exec.Command(process.Binary(t, "leasectl"), "durable", "--server", p.Admin).CombinedOutput()
		return lacks(string(said), "all 64 shards have a backup")
	})
	require.Equal(t, len(carts), hitsOf(t, p, carts))
	require.Zero(t, metric(t, p, "leasecache_durable_lost_shards_total"))
}

func TestAFailedSyncCostsOnlyDurableChanges(t *testing.T) {
	if _, err := process.LookPath(t, "strace"); err != nil && os.Getenv("LEASECACHE_REQUIRE_TOOLS") != "1" {
		t.Skip(err)
	}
	c, carts := nodeWithCarts(t)
	p := c.Nodes[0]
	logs, err := filepath.Glob(filepath.Join(c.DataDir(0), consensus.JournalDir, "*.log"))
	require.NoError(t, err)
	tracer := exec.CommandContext(t.Context(), "strace", "-f", "-qq", "-o", os.DevNull, "-p", fmt.Sprint(p.PID()),
		"-P", slices.Max(logs), "-e", "trace=fdatasync", "-e", "inject=fdatasync:error=EIO")
	require.NoError(t, tracer.Start())
	app, err := client.New(client.Options{Addr: p.Listen, RequestTimeout: patience})
	require.NoError(t, err)
	defer app.Close()
	numbers := store.New[string, int](app, "cart", 0)
	require.Eventually(t, func() bool { return errors.Is(numbers.Set(t.Context(), "a", 1), store.ErrDisk) }, patience, 10*time.Millisecond)
	require.ErrorIs(t, numbers.Set(t.Context(), "b", 1), store.ErrDisk)
	require.Equal(t, 200, hitsOf(t, p, append(storeValues(t, p, numbered("row:", 100)), carts...)))
	requireRefusal(t, p, "input/output error", "doctor")
	awaitMetric(t, p, "durable_disk_failing", 1)

	require.NoError(t, tracer.Process.Signal(syscall.SIGTERM))
	_ = tracer.Wait() // it ends by the signal
	require.Eventually(t, func() bool { return numbers.Set(t.Context(), "a", 2) == nil }, patience, 10*time.Millisecond)
	require.NoError(t, p.Kill())
	c.Start(0)
	require.Equal(t, "VALUE cart:a", replies(t, c.Listen(0), "get cart:b cart:a\r\n")[:12])
	require.Equal(t, 100, hitsOf(t, c.Nodes[0], carts))
}

func TestTheClientNamesWhatIsDeclaredWrongly(t *testing.T) {
	p := durableCluster(t, durableNode()).Nodes[0]
	leasectl(t, p, "durable", "add", "shop:cart:", "shop:price:")
	var log bytes.Buffer
	c, err := client.New(client.Options{
		Addr: p.Listen, Namespace: "shop:", RequestTimeout: patience, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	require.NoError(t, err)
	ctx, carts := t.Context(), store.New[int, int](c, "cart", 0)
	require.NoError(t, c.Ready(ctx))
	require.NoError(t, carts.Set(ctx, 1, 1))
	leasectl(t, p, "durable", "add", "shop:session:") // which the client's map still lacks
	require.NoError(t, store.New[int, int](c, "session", 0).Set(ctx, 1, 1))
	require.Empty(t, c.Stats().Warnings)
	require.ErrorContains(t, carts.Tenant("a").Set(ctx, 1, 1), "`leasectl durable add shop:cart@`")
	_, err = cache.New(c, "price", func(context.Context, int) (int, error) { return 1, nil }).Get(ctx, 1)
	require.NoError(t, errors.Join(err, c.Close()))
	require.Contains(t, log.String(), "so it caches nothing")
}

func TestAnAbandonedDurableStoreDoesNotComeLate(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	leader := c.Leader()
	p, carts := c.Nodes[leader], numbered("cart:", 60)
	leasectl(t, p, "durable", "add", "cart:")
	require.NoError(t, c.Nodes[(leader+1)%3].Kill())
	time.Sleep(200 * time.Millisecond)
	var visitors sync.WaitGroup
	for _, key := range carts {
		impatient, next := dial(t, p.Listen), dial(t, p.Listen)
		visitors.Go(func() {
			fmt.Fprintf(impatient, "set %s 0 0 3\r\nold\r\n", key)
			time.Sleep(time.Second)
			assert.NoError(t, impatient.Close())
			send(t, next, fmt.Sprintf("set %s 0 0 %d\r\n%s\r\n", key, valueBytes, valueOf(key)), 1)
		})
	}
	visitors.Wait()
	time.Sleep(200 * time.Millisecond)
	require.Equal(t, len(carts), hitsOf(t, p, carts))
}
