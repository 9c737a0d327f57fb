//go:build !race

// The measured times are promised without the race detector.

package system

import (
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
)

// TestNodeFailure kills nodes, pauses them for longer than their sessions, and fills their disks.
func TestNodeFailure(t *testing.T) {
	process.NeedsQuiet(t)
	process.NeedsCluster(t)
	t.Parallel()
	with := process.Options{Flags: faultFlags()}
	t.Run("killed", func(t *testing.T) {
		t.Parallel()
		s := newTierScenario(t)
		s.step("R16 an owner", func(t *testing.T) { s.killNode(t, s.others(s.Leader())[0], ownerLost) })
		s.step("R16 the leader", func(t *testing.T) { s.killNode(t, s.Leader(), leaderLost) })
		s.step("H4 H13 all", s.killAll)
	})
	t.Run("paused", func(t *testing.T) {
		t.Parallel()
		s := newScenario(t, with, with, with)
		s.step("H8 R5 an owner", func(t *testing.T) { s.outlastSession(t, s.others(s.Leader())[0], ownerLost) })
		s.step("H8 H9 the leader", func(t *testing.T) { s.outlastSession(t, s.Leader(), leaderLost) })
	})
	t.Run("disk full", func(t *testing.T) {
		t.Parallel()
		nodes := []process.Options{with, with, with}
		var disks []*netlab.Disk
		for i := range nodes {
			disks = append(disks, netlab.NewDisk(t, smallDisk))
			nodes[i].DataDir = disks[i].Dir
		}
		s := newScenario(t, nodes...)
		s.step("an owner", func(t *testing.T) { i := s.others(s.Leader())[0]; s.fillDisk(t, i, disks[i], ownerLost) })
		s.step("the leader", func(t *testing.T) { i := s.Leader(); s.fillDisk(t, i, disks[i], leaderLost) })
	})
}

// killNode: other nodes take over the shards of a killed node.
func (s *scenario) killNode(t *testing.T, victim int, limit time.Duration) {
	shards, by := s.owns(t, victim), s.others(victim)[0]
	killed := time.Now()
	require.NoError(t, s.Nodes[victim].Kill())
	w := watchShards(s.Listen(by), shards, faultShards)
	w.begun = killed
	s.inTime(t, "its shards were served again after", w.awaitAll(t, shards, patience), limit)
	w.end()
	begun := time.Now()
	s.Start(victim)
	s.AwaitEven()
	t.Logf("it owned its part %v after its start", time.Since(begun).Round(time.Millisecond))
}

// outlastSession pauses a node until its session is over. When the node resumes, it must notice that
// before it replies to the requests that arrived meanwhile.
//
//	1 A has k=v0, and is paused. 2 B owns k; W commits v1 in an intent. 3 R sends a read to A,
//	whose kernel receives it. 4 A resumes: v0 would be stale.
func (s *scenario) outlastSession(t *testing.T, victim int, limit time.Duration) {
	shards, by := s.owns(t, victim), s.others(victim)[0]
	keys := make(map[int]string)
	for _, id := range shards {
		if id != boundedShard { // it may stay closed for long
			keys[id] = keyOf("f_", id)
			s.load(t, victim, keys[id], "v0")
		}
	}
	idle := dial(t, s.Listen(victim))
	require.Equal(t, []string{"MN"}, send(t, idle, "mn\r\n", 1))

	s.pause(t, victim)
	w := watchShards(s.Listen(by), shards, faultShards)
	s.inTime(t, "its shards were served again after", w.awaitAll(t, shards, patience), limit)
	w.end()
	var requests []string
	for _, key := range keys {
		token := s.beginIntent(t, by, key)
		// The database commits here.
		require.Regexp(t, "^(HD|EX)$", s.retry(t, by, "lc "+key+" L"+token))
		requests = append(requests, "lg "+key+" v\r\n")
	}
	late := dial(t, s.Listen(victim))
	for _, c := range []net.Conn{idle, late} {
		_, err := io.WriteString(c, strings.Join(requests, ""))
		require.NoError(t, err)
	}
	begun := time.Now()
	s.resume(t, victim)
	for _, c := range []net.Conn{idle, late} {
		replies := readFirstLines(t, c, len(requests))
		for i, line := range replies {
			require.NotContains(t, line, "VA ", "%q, from a node without a session", requests[i])
		}
		t.Logf("replies to the requests that arrived during the pause: %q", replies)
	}
	s.AwaitEven()
	t.Logf("it owned its part %v after it resumed", time.Since(begun).Round(time.Millisecond))
}

var granted = regexp.MustCompile(`^LE (L\d+) e\d+( D\d+)?$`)

// beginIntent begins a long intent and returns its token.
func (s *scenario) beginIntent(t *testing.T, i int, key string) string {
	t.Helper()
	return flagOf(s.retry(t, i, "lw "+key+" F e60000 U"+key), 'L')
}

// retry repeats a request until the reply is not "unavailable": on a busy machine a new leader may lose
// the lead again. The request must be one that may be executed twice.
func (s *scenario) retry(t *testing.T, i int, request string) (line string) {
	t.Helper()
	require.Eventually(t, func() bool {
		line = s.send(t, i, request)
		return !strings.HasPrefix(line, "SERVER_ERROR unavailable: ")
	}, patience, 5*time.Millisecond, request)
	return line
}

// load fills a key as a reader that can raise fences. It repeats that, because the actors flush.
func (s *scenario) load(t *testing.T, i int, key, value string) {
	t.Helper()
	require.Eventually(t, func() bool {
		reply := s.retry(t, i, "lg "+key+" D v")
		lease := granted.FindStringSubmatch(reply)
		if lease == nil {
			return strings.HasPrefix(reply, "VA ")
		}
		fill := "ls " + key + " 2 " + lease[1]
		if lease[2] != "" {
			fill += " D"
		}
		s.send(t, i, fill+"\r\n"+value)
		return false
	}, patience, 5*time.Millisecond, "%s is not filled", key)
}

// killAll: a node acknowledges an intent only after it is recorded on disk.
func (s *scenario) killAll(t *testing.T) {
	const quiet = faultShards - 1 // no actor fences it
	key, other := keyOf("w", quiet), keyOf("x", quiet)
	s.beginIntent(t, 0, key)
	lease := granted.FindStringSubmatch(s.send(t, 1, "lg "+other+" D"))
	require.NotNil(t, lease)
	before := s.epochs(t)
	for _, p := range s.Nodes {
		require.NoError(t, p.Kill())
	}
	begun := time.Now()
	for i := range s.Nodes {
		s.Spawn(i)
	}
	for i := range s.Nodes {
		s.AwaitReady(i)
	}
	w := watchShards(s.Listen(0), all(faultShards), faultShards)
	w.awaitAll(t, all(faultShards), patience)
	w.end()
	t.Logf("all shards were served %v after the start of all nodes", time.Since(begun).Round(time.Millisecond))
	s.AwaitEven()

	after := s.epochs(t)
	for id := range after {
		require.Greater(t, after[id], before[id], "shard %d", id)
	}
	for i := range s.Nodes {
		require.Equal(t, "QU X", s.send(t, i, "lg "+key), "its writer may still commit")
		require.Equal(t, "QU X", s.send(t, i, "lg "+other), "the new owner does not know which keys had intents")
	}
	require.Equal(t, "NS ro", s.send(t, 2, "ls "+other+" 2 "+lease[1]+"\r\nv0"), "a lease of an earlier epoch")
	s.load(t, 0, key, "v1")
	require.Regexp(t, granted, s.send(t, 2, "lg "+other), "one fence clears the shard")
}
