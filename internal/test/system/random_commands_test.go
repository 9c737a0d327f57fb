package system

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestRandomAdminCommands runs random commands of operators, several at a time, while nodes are killed,
// stopped and paused. The actors check what they read.
//
// LEASECACHE_COHERENCE=2m makes it last longer.
func TestRandomAdminCommands(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	seed, length := randomRun(t, 8*time.Second, 8*time.Second)
	s := newTierScenario(t)
	end := time.Now().Add(length)
	var operators sync.WaitGroup
	defer operators.Wait()
	admins := make([]string, len(s.Nodes))
	for i, p := range s.Nodes {
		admins[i] = p.Admin
	}
	for i := range 3 {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		operators.Go(func() {
			for time.Now().Before(end) && !t.Failed() {
				time.Sleep(time.Duration(rng.IntN(60)) * time.Millisecond)
				s.operate(rng, admins[rng.IntN(len(admins))])
			}
		})
	}
	rng := rand.New(rand.NewPCG(seed, 99))
	for time.Now().Before(end) && !t.Failed() {
		time.Sleep(time.Duration(1500+rng.IntN(2500)) * time.Millisecond)
		victim := rng.IntN(len(s.Nodes))
		switch rng.IntN(3) {
		case 0:
			require.NoError(t, s.Nodes[victim].Kill())
			s.Start(victim)
		case 1:
			s.stopAfterFault(t, victim)
			s.Start(victim)
		case 2:
			s.pause(t, victim)
			time.Sleep(time.Duration(rng.IntN(4500)) * time.Millisecond)
			s.resume(t, victim)
		}
	}
}

// operate sends a node a random admin command. The node may reject it or be down.
func (s *scenario) operate(rng *rand.Rand, admin string) {
	node := fmt.Sprintf("n%d", 1+rng.IntN(len(s.Nodes)))
	verb, body := "move", fmt.Sprintf(`{"shard":%d,"node":%q}`, rng.IntN(faultShards), node)
	switch n := rng.IntN(50); {
	case n < 3 && s.w.noFlush.Load():
	case n < 2:
		verb, body = "flush", `{"doubt":true,"wait_ms":500}`
	case n < 3:
		verb, body = "flush", `{}`
	case n < 4:
		verb, body = "drain", fmt.Sprintf(`{"node":%q}`, node)
	case n < 8:
		verb, body = "drain", fmt.Sprintf(`{"node":%q,"undo":true}`, node)
	case n < 9:
		verb, body = "set", fmt.Sprintf(`{"session_ttl_ms":%d}`, 1000+rng.IntN(3000))
	case n < 11:
		verb, body = "disk", fmt.Sprintf(`{"limit_bytes":%d}`, rng.IntN(5)*16<<20)
	}
	c := http.Client{Timeout: 5 * time.Second}
	resp, err := c.Post("http://"+admin+"/api/v1/"+verb, "application/json", strings.NewReader(body))
	if err != nil {
		return
	}
	_ = resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		s.w.count(verb)
	}
}
