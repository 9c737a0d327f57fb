//go:build !race

// The race detector would leave too few requests for the short moments in which shards move.

package plainclients

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

var (
	rounds = flag.Int("rounds", 3, "how often each fault happens; a third of that with durable keys")
	seed   = flag.Uint64("seed", rand.Uint64N(1e9), "seed of the random choices")
	moves  = flag.Bool("moves", false, "only drain and restart nodes, in quick succession")
	server = flag.String("server", "", "the program of the nodes, if it is not built from this source")
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

func TestPlainValuesNeitherVanishNorReturn(t *testing.T) { check(t, false, *rounds) }

func TestDurableValuesSurviveEachFault(t *testing.T) { check(t, true, max(1, *rounds/3)) }

func check(t *testing.T, durable bool, rounds int) {
	process.NeedsCluster(t)
	t.Logf("-seed %d", *seed)
	c := startCluster(t, durable)
	clients, stores, stop := startClients(c)
	defer stop()
	for range rounds {
		if *moves {
			c.runMoves()
		} else {
			c.runFaults()
		}
	}
	stop()

	var acknowledged, failed int
	byVerdict := make(map[verdict][]*key)
	for _, client := range clients {
		client.sendToAllKeys(0, "read")
		acknowledged += client.acknowledged
		failed += client.failed
		for _, k := range client.keys {
			byVerdict[k.verdict] = append(byVerdict[k.verdict], k)
		}
	}
	for _, k := range stores.keys(c) {
		byVerdict[k.verdict] = append(byVerdict[k.verdict], k)
	}
	t.Logf("%d requests were acknowledged, and %d failed", acknowledged, failed)
	assert.Positive(t, failed, "the faults had no effect")
	assert.Greater(t, acknowledged, failed, "the run has shown too little")

	report(t, byVerdict[wrong])
	c.stop(allNodes...)
	lostValues, lostShards := countedLosses(c.logs)
	t.Logf("the nodes have counted %d lost values and %d incomplete shards", lostValues, lostShards)
	if durable || outsideWorstShards(byVerdict[vanished], lostShards) > lostValues {
		report(t, byVerdict[vanished])
	}
}

// startClients starts clients with sessions, users of package store, and a job at each node, whose failed stores overflow the node's list.
func startClients(c *cluster) (clients []*client, _ *stores, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	start := func(keys int, large bool, step func(*client)) {
		client := newClient(len(clients)+1, keys, c)
		for _, k := range client.keys {
			k.large = large
		}
		clients = append(clients, client)
		running.Go(func() {
			for ctx.Err() == nil {
				step(client)
			}
		})
	}
	for i := range 24 {
		start(200, c.durable && i%4 == 0, (*client).useSessions)
	}
	for node := range nodes {
		start(15000, false, func(job *client) {
			for _, verb := range []string{"set", "delete", "add", "read"} {
				job.sendToAllKeys(node, verb)
				time.Sleep(300 * time.Millisecond)
			}
		})
	}
	return clients, startStores(ctx, c, &running), func() {
		cancel()
		running.Wait()
	}
}

var lossLine = regexp.MustCompile(`values were lost.*" (values|shards)=(\d+)`)

// countedLosses returns what the nodes have logged as lost in moves. P11 allows that, and a busy machine can cause it.
func countedLosses(logs string) (values, shards int) {
	counts := make(map[string]int)
	for _, line := range lossLine.FindAllStringSubmatch(logs, -1) {
		n, _ := strconv.Atoi(line[2]) // it has only digits
		counts[line[1]] += n
	}
	return counts["values"], counts["shards"]
}

// outsideWorstShards counts the keys that are not in the n shards with the most keys.
func outsideWorstShards(keys []*key, n int) (count int) {
	byShard := make([]int, shards)
	for _, k := range keys {
		byShard[shard.Of([]byte(k.name), shards)]++
	}
	slices.Sort(byShard)
	for _, inShard := range byShard[:max(0, shards-n)] {
		count += inShard
	}
	return count
}

// report fails the test if there are keys, which have one verdict, and shows the last requests of a few.
func report(t *testing.T, keys []*key) {
	for i := 0; i < len(keys); i += len(keys)/5 + 1 {
		k := keys[i]
		assert.Fail(t, fmt.Sprintf("%s, in %s and %d other keys", k.verdict, k.name, len(keys)-1), "%v", k.history[len(k.history)-1])
		for _, e := range k.history {
			t.Log("    ", e)
		}
	}
}
