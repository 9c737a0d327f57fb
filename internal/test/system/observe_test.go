package system

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

func TestObserveACluster(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	ctl := process.Binary(t, "leasectl") // now, because keys are hot for less time than a build may take
	c := process.StartCluster(t, warmNode(), warmNode(), warmNode())
	c.AwaitEven()
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	keys := storeValues(t, n1, numbered("k", 100))
	storeValues(t, n1, numbered("other", 20))

	t.Run("hotkeys", func(t *testing.T) {
		hitsOf(t, n1, slices.Repeat(keys[7:8], 500))
		require.Regexp(t, `KEY\n.* k7\n`, leasectl(t, n2, "hotkeys"))
	})
	t.Run("watch and trace", func(t *testing.T) {
		watch := followEvents(t, n3, "watch", "other")
		storeValues(t, n2, keys[:1])
		invalidateValues(t, n2, numbered("other", 20))
		require.NotContains(t, watch(" invalidated ", 20), "stored")
		require.Regexp(t, `stored +other3 .*\n.* invalidated +other3 `, leasectl(t, n1, "trace", "other3"))
	})
	t.Run("a key with any bytes", func(t *testing.T) {
		const key = "b\x00\xff\x1b[2J\n"
		name := base64.StdEncoding.EncodeToString([]byte(key))
		replies(t, n1.Listen, "ms "+name+" 1 b\r\nx\r\n"+strings.Repeat("mg "+name+" b\r\n", 500))
		require.Contains(t, leasectl(t, n2, "hotkeys"), strconv.Quote(key))
		require.Contains(t, leasectl(t, n2, "trace", "--base64", name), strconv.Quote(key))
		require.Contains(t, leasectl(t, n2, "keys", "--base64", name[:4]), strconv.Quote(key))
		for _, p := range c.Nodes {
			require.Positive(t, metric(t, p, "leasecache_raft_term"), "a scrape works")
		}
	})
	t.Run("get and inspect through any node", func(t *testing.T) {
		asJSON := func(p *process.Process, verb string) string {
			return regexp.MustCompile(`_ms": \d+`).ReplaceAllString(leasectl(t, p, verb, "k7", "-o", "json"), "")
		}
		for _, verb := range []string{"get", "inspect"} {
			want := asJSON(n1, verb)
			require.Contains(t, want, `"answer": "hit"`)
			require.Equal(t, want, asJSON(n2, verb))
			require.Equal(t, want, asJSON(n3, verb))
		}
	})
	t.Run("all nodes apply what is committed", func(t *testing.T) {
		committed := metric(t, n1, "leasecache_raft_commit_index")
		require.Positive(t, committed)
		for _, p := range c.Nodes {
			awaitMetric(t, p, "raft_applied_index", committed+1)
		}
	})
	t.Run("a paused node shows without any request", func(t *testing.T) {
		stalled := metric(t, n3, "leasecache_stall_duration_seconds_sum")
		probed := metric(t, n1, `leasecache_peer_probe_duration_seconds_sum{peer="n3"}`)
		process.Pause(t, n3.PID())
		out, err := exec.Command(ctl, "hotkeys", "--server", n1.Admin, "--timeout", patience.String()).CombinedOutput()
		require.NoError(t, n3.Signal(syscall.SIGCONT))
		require.Error(t, err)
		require.Contains(t, string(out), "n3 is not included")
		awaitMetric(t, n3, "stall_duration_seconds_sum", stalled+1)
		awaitMetric(t, n1, `peer_probe_duration_seconds_sum{peer="n3"}`, probed+1)
	})
	t.Run("keys continue on another node after moves", func(t *testing.T) {
		first, cursor := listedKeys(t, n1, "--limit", "30")
		require.Len(t, first, 30)
		leasectl(t, n1, "drain", "n3")
		c.Await("n3 has no shards", func() error {
			if owned, err := c.Owned(2, 1); err != nil || len(owned) > 0 {
				return fmt.Errorf("it has %v (%v)", owned, err)
			}
			return nil
		})
		rest, cursor := listedKeys(t, n2, "--cursor", cursor)
		require.Empty(t, cursor)
		require.ElementsMatch(t, keys, append(first, rest...))
	})
}

func TestTraceFollowsAKeyAndNamesUsers(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	c := process.StartCluster(t, warmNode(), warmNode())
	c.AwaitEven()
	login := loginAs("shop", addUser(t, c.Nodes[0], "shop", "--allow", "read,write,invalidate=k"))
	for i, p := range c.Nodes {
		awaitReplies(t, p, "get k\r\n", needsLogin)
		awaitMetric(t, p, fmt.Sprintf(`peer_probe_duration_seconds_count{peer="n%d"}`, 2-i), 2) // origins are forwarded only after a probe
	}
	awaitReplies(t, c.Nodes[0], login+"set k 0 0 1\r\nx\r\ndelete k\r\n", "STORED\r\nSTORED\r\nDELETED\r\n")
	trace := followEvents(t, c.Nodes[1], "trace", "k", "--follow", "--token-file", c.Nodes[1].TokenFile())
	for _, p := range c.Nodes { // one of them forwards
		replies(t, p.Listen, login+"ld k2\r\nld k\r\n")
	}
	out := trace(" invalidated ", 2)
	require.Regexp(t, `DETAILS\n.* stored +k +shop@.*\n.* deleted +k +shop@.*\nwaiting.*\n(.* invalidated +k +shop@.*\n){2}$`, out)
	require.Regexp(t, `invalidated +k +shop@\S+ via n\d`, out)
}

// followEvents starts a command that follows events. The returned function interrupts it once a text has appeared so many times, and
// returns all its output.
func followEvents(t *testing.T, p *process.Process, args ...string) func(text string, times int) string {
	var out process.Output
	cmd := exec.CommandContext(t.Context(), process.Binary(t, "leasectl"), append(args, "--server", p.Admin, "--timeout", patience.String())...)
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, cmd.Start())
	await := func(text string, times int) {
		require.Eventually(t, func() bool { return strings.Count(out.String(), text) == times }, patience, 10*time.Millisecond, "%s", &out)
	}
	await("waiting for events", 1)
	return func(text string, times int) string {
		await(text, times)
		require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
		require.NoError(t, cmd.Wait())
		return out.String()
	}
}

// listedKeys runs `leasectl keys k`.
func listedKeys(t *testing.T, p *process.Process, flags ...string) (keys []string, cursor string) {
	for line := range strings.Lines(leasectl(t, p, append([]string{"keys", "k", "-o", "json"}, flags...)...)) {
		if strings.HasPrefix(line, "{") {
			var page api.Keys
			require.NoError(t, json.Unmarshal([]byte(line), &page))
			for _, k := range page.Keys {
				keys = append(keys, k.Key)
			}
			cursor = page.Cursor
		}
	}
	return keys, cursor
}
