package system

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/wire"
	"github.com/leasecache/leasecache/server/admin/api"
)

// sendEach sends a request for each key through one node, and waits for the replies.
func sendEach(t *testing.T, p *process.Process, format string, keys ...string) {
	t.Helper()
	conn := wire.Pipeline{Addr: p.Listen, Timeout: patience}
	defer conn.Close()
	for batch := range slices.Chunk(keys, 100) {
		var requests []byte
		for _, key := range batch {
			requests = fmt.Appendf(requests, format+"\r\n", key)
		}
		require.NoError(t, conn.Send(requests))
		for range batch {
			_, err := conn.Receive()
			require.NoError(t, err)
		}
	}
}

// forwardedPort returns a stand-in for a node's admin port, from which the ports of the other nodes cannot be reached.
func forwardedPort(t *testing.T, p *process.Process) *process.Process {
	closed := process.ReserveAddr(t)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: p.Admin})
	proxy.ModifyResponse = func(r *http.Response) error {
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		body = regexp.MustCompile(`"admin":"[^"]*"`).ReplaceAll(body, []byte(`"admin":"`+closed+`"`))
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Del("Content-Length")
		return err
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return &process.Process{Admin: server.Listener.Addr().String()}
}

// awaitOrigins waits until a node names its clients to the others, which it does once they have answered a probe.
func awaitOrigins(t *testing.T, c *process.Cluster, through *process.Process) {
	round := 0
	c.Await("forwarded requests name their clients", func() error {
		round++
		prefix := fmt.Sprintf("probe%d:", round)
		sendEach(t, through, "lg %s e60000", numbered(prefix, 60)...)
		if out := leasectl(t, through, "leases", prefix); strings.Count(out, "127.0.0.1:") < 60 {
			return errors.New(out)
		}
		return nil
	})
}

func TestOnePortNamesAllHoldersAndWriters(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	first := c.Nodes[0]
	awaitOrigins(t, c, first)
	port := forwardedPort(t, first)
	for verb, request := range map[string]string{"leases": "lg %s e60000", "intents": "lw %s F e60000", "doubts": "lw %s F e100"} {
		keys := numbered(verb+":", 30)
		sendEach(t, first, request, keys...)
		c.Await("all "+verb+" are listed", func() error {
			if out := leasectl(t, port, verb, verb+":"); strings.Count(out, "127.0.0.1:") != len(keys) {
				return errors.New(out)
			}
			return nil
		})
		require.Contains(t, leasectl(t, port, "inspect", keys[0]), "by 127.0.0.1:")
	}

	for query, status := range map[string]int{"": 200, "&node=n2": 200, "&node=n9": 400, "&node=n2&limit=x": 400} {
		reply, err := http.Get("http://" + first.Admin + api.PathDoubts + "?prefix=doubts" + query)
		require.NoError(t, err)
		var list api.Doubts
		require.NoError(t, json.NewDecoder(reply.Body).Decode(&list))
		require.NoError(t, reply.Body.Close())
		require.Equal(t, status, reply.StatusCode, query)
		require.Less(t, list.Total, int64(30), "a request answers for one node")
	}
}

func TestAHolderOutlastsTheEvents(t *testing.T) {
	t.Parallel()
	p := process.Start(t, process.Options{Flags: []string{"--memory", "64MiB"}})
	sendEach(t, p, "lg %s e60000", "report")
	for strings.Contains(leasectl(t, p, "trace", "report"), "granted") {
		sendEach(t, p, "ms %s 1\r\nv", numbered(strings.Repeat("s", 200), 3000)...)
	}
	require.Contains(t, leasectl(t, p, "leases"), "127.0.0.1:")
}

func TestTraceSaysWhyAValueIsGone(t *testing.T) {
	node := durableNode("--max-item-size", "1KiB")
	p := durableCluster(t, node, node).Nodes[0]
	large := strings.Repeat("v", 2000)
	for i, c := range []struct{ request, want string }{
		{"set %s 0 0 1\r\nv", `stored .* no TTL`},
		{"ms %s 1 T90\r\nv", `stored .* TTL 1m30s`},
		{"set %s 0 2678400 1\r\nv", `stored .* a date in the past`},
		{"set %s 0 0 2000\r\n" + large, `too_large .* too large`},
		{"add %s 0 0 2000\r\n" + large, `too_large .* too large`},
	} {
		for _, key := range numbered(fmt.Sprint(i, ":"), 4) { // of both nodes
			sendEach(t, p, c.request, key)
			require.Regexp(t, c.want, leasectl(t, p, "trace", key))
		}
	}
	reader, err := client.New(client.Options{Addr: p.Listen, RequestTimeout: patience, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer reader.Close()
	for key, value := range map[string]client.Value{"TTL.10ms": {TTL: 10 * time.Millisecond}, "too.large": {Data: []byte(large)}} {
		_, err := reader.Get(t.Context(), key, func(context.Context, string) (client.Value, error) { return value, nil })
		require.NoError(t, err)
		require.Contains(t, leasectl(t, p, "trace", key), strings.ReplaceAll(key, ".", " "))
	}
}

func TestTraceSaysThatAValueFoundNoRoom(t *testing.T) {
	p := durableCluster(t, durableNode("--memory", "64MiB")).Nodes[0]
	leasectl(t, p, "durable", "add", "cart:")
	sendEach(t, p, "set %s 0 0 500000\r\n"+strings.Repeat("v", 500_000), numbered("cart:", 60)...)
	require.Contains(t, leasectl(t, p, "trace", "cart:0"), "no TTL")
	require.Regexp(t, `no_room .* no memory`, leasectl(t, p, "trace", "cart:59"))
}

func TestDrainWarnsIfTheMajorityNeedsTheVote(t *testing.T) {
	const needed = "the majority needs its vote"
	t.Run("the voter of two", func(t *testing.T) {
		c := durableCluster(t, durableNode(), durableNode())
		voter, other := c.Nodes[0], c.Nodes[1]
		nodes := leasectl(t, other, "nodes")
		require.Regexp(t, `\nn1 .*`+needed, nodes)
		require.Equal(t, 1, strings.Count(nodes, needed))
		require.Regexp(t, needed+".*leasectl forget n1", leasectl(t, other, "drain", "--wait", "n1"))
		requireRefusal(t, other, "Do not stop n1", "doctor")

		leasectl(t, other, "forget", "n1")
		_ = voter.Stop() // a removed node may have ended by itself
		c.Await("n2 leads", func() error {
			if out := leasectl(t, other, "nodes"); !regexp.MustCompile(`n2 +alive +leads`).MatchString(out) {
				return errors.New(out)
			}
			return nil
		})
	})
	t.Run("one of three is down", func(t *testing.T) {
		c := durableCluster(t, durableNode(), durableNode(), durableNode())
		c.Await("n3 may be stopped", func() error { return drainsQuietly(t, c.Nodes[0], "n3") })
		c.Await("either drained node may be stopped, but not both", func() error {
			out := leasectl(t, c.Nodes[0], "drain", "--wait", "n2", "-o", "json")
			if strings.Contains(out, "vote_needed") || !strings.Contains(out, "do not stop all drained nodes (n3, n2) together") {
				return errors.New(out)
			}
			return nil
		})
		follower := 2
		if c.Leader() == follower { // its death would first cause an election
			follower = 1
		}
		require.NoError(t, c.Nodes[follower].Signal(syscall.SIGKILL))
		_, err := c.Nodes[follower].Wait(patience)
		require.NoError(t, err)
		dead, other := fmt.Sprint("n", follower+1), fmt.Sprint("n", 4-follower)
		require.Regexp(t, `(?s)"ok": true.*"vote_needed": true.*bring back or replace .*`+dead, leasectl(t, c.Nodes[0], "drain", other, "-o", "json"))
		c.Await("both votes are needed", func() error {
			if out := leasectl(t, c.Nodes[0], "nodes"); strings.Count(out, needed) != 2 {
				return errors.New(out)
			}
			return nil
		})
	})
}

func TestDrainWarnsIfTheOthersLackRoom(t *testing.T) {
	small := []string{"--memory", "64MiB"}
	c := durableCluster(t, durableNode(small...), durableNode(small...), durableNode(small...))
	p := c.Nodes[0]
	leasectl(t, p, "durable", "add", "cart:")
	set := "set %s 0 0 1000\r\n" + strings.Repeat("v", 1000)
	sendEach(t, p, set, numbered("cart:few:", 5000)...)
	c.Await("n3 may be stopped", func() error { return drainsQuietly(t, p, "n3") })
	leasectl(t, p, "drain", "--undo", "n3")
	leasectl(t, p, "moves", "--wait")

	sendEach(t, p, set, numbered("cart:many:", 12_000)...)
	require.Regexp(t, "\nwarning: without n2, n. needs .* of its room .*drain --undo n2", leasectl(t, p, "drain", "--wait=false", "n2"))
	require.Contains(t, leasectl(t, p, "drain", "--wait", "n2", "-o", "json"), `"room_needed": true`)
}

// drainsQuietly fails if a drain gives a warning, as it also does while a busy machine keeps a voter from replying.
func drainsQuietly(t *testing.T, p *process.Process, node string) error {
	if out := leasectl(t, p, "drain", "--wait", node); strings.Contains(out, "warning") {
		return errors.New(out)
	}
	return nil
}
