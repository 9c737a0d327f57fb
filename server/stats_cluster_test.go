package server

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/internal/forward"
)

// clusterStats returns the reply to stats cluster.
func clusterStats(t *testing.T, p *testClient) map[string]string {
	t.Helper()
	p.send("stats cluster\n")
	lines := map[string]string{}
	for {
		line := p.line()
		if line == "END" {
			return lines
		}
		words := strings.Fields(line)
		require.Len(t, words, 3, line)
		require.Equal(t, "STAT", words[0])
		require.NotContains(t, lines, words[1])
		lines[words[1]] = words[2]
	}
}

// New names of stats must be added to inCluster.
func TestClusterListHasEveryStat(t *testing.T) {
	for name := range statsOf(t, connect(t, start(t, nil)), "") {
		require.Contains(t, inCluster, name)
	}
}

func TestStatsClusterAddsUpAllNodes(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 3, loops, nil)
		var all []*testClient
		for _, n := range nodes {
			all = append(all, dial(t, n.Server))
		}
		stored, bytes := 0, 0
		for i := range 3 {
			for n, key := range keysOf("summed", i, 3, 10+i) {
				require.Equal(t, "STORED\n", all[n%3].exchange("set "+key+" 0 0 5\nvalue\n"))
				stored++
			}
		}
		require.Equal(t, "END\n", all[0].exchange("get "+keysOf("none", 1, 3, 1)[0]+"\n"))
		for _, n := range nodes {
			bytes += int(n.readStats().memory.Bytes)
		}
		for _, p := range all {
			got := clusterStats(t, p)
			require.Equal(t, "3", got["nodes"])
			require.Equal(t, "3", got["nodes_answered"])
			require.NotContains(t, got, "not_answered")
			require.Equal(t, strconv.Itoa(stored), got["curr_items"])
			require.Equal(t, strconv.Itoa(stored), got["cmd_set"], "each is counted only by its owner")
			require.Equal(t, "1", got["get_misses"])
			require.Equal(t, strconv.Itoa(bytes), got["bytes"])
			require.Equal(t, "3", got["curr_connections"])
			for name, summed := range inCluster {
				if !summed {
					require.NotContains(t, got, name)
				}
			}
		}
		// The sums include earlier requests of the connection, and the replies keep their
		// order.
		key := keysOf("before", 2, 3, 1)[0]
		got := all[0].exchange("set " + key + " 0 0 1\nv\nstats cluster\nget " + key + "\n")
		require.Regexp(t, `(?s)^STORED\nSTAT nodes 3\n.*\nSTAT curr_items `+strconv.Itoa(stored+1)+`\n.*\nEND\nVALUE `+key+` 0 1\nv\nEND\n$`, got)
	})
}

// n2 cannot be reached, and n4 does not reply. Later n3 rejects the request.
func TestStatsClusterNamesSilentNodes(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	m := &callInterceptor{}
	nodes := startNodes(t, 4, 2, func(c *Config) { m.install(c); c.forwardTimeout = forward.DefaultTimeout })
	act := func(c internode.Call) (bool, error) {
		switch c.Node {
		case "n2":
			return true, fmt.Errorf("%w: refused", internode.ErrUnreachable)
		case "n4":
			time.AfterFunc(time.Until(c.Deadline), func() { c.Done(nil, true, internode.ErrDeadline) })
			return true, nil
		}
		return false, nil
	}
	m.intercept.Store(&act)
	key := keysOf("k", 2, 4, 1)[0]
	p := dial(t, nodes[0].Server)
	require.Equal(t, "STORED\n", p.exchange("set "+key+" 0 0 1\nv\n"))
	began := time.Now()
	got := clusterStats(t, p)
	require.Greater(t, time.Since(began), forward.DefaultTimeout*4/5)
	process.CheckTime(t, time.Since(began), 2*forward.DefaultTimeout)
	require.Equal(t, []string{"4", "2", "n2,n4", "1"}, []string{got["nodes"], got["nodes_answered"], got["not_answered"], got["curr_items"]})

	nodes[2].commands.Stop()
	got = clusterStats(t, p)
	require.Equal(t, []string{"4", "1", "n2,n3,n4", "0"}, []string{got["nodes"], got["nodes_answered"], got["not_answered"], got["curr_items"]})
}

func TestNodesRequestOnlyPlainStats(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2, 2, nil)
	for request, served := range map[string]bool{
		"stats\r\n": true, "stats reset\r\n": false, "stats cluster\r\n": false, "stats cachedump 1 1\r\n": false, "version\r\n": false,
		"stats\r\nstats\r\n": false,
	} {
		answers := make(chan error, 1)
		require.NoError(t, nodes[0].pool.Call(internode.Call{
			Node: "n2", Kind: internode.KindRequest, Deadline: time.Now().Add(5 * time.Second), Payload: [][]byte{[]byte(request)},
			Done: func(_ []byte, _ bool, err error) { answers <- err },
		}))
		if err := <-answers; served {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, "nodes do not forward", "%q", request)
		}
	}
}

func TestStatsClusterOfOneNode(t *testing.T) {
	f := connect(t, start(t, nil))
	f.do([]byte("set a 0 0 1\r\nv\r\n"))
	got := statsOf(t, f, "cluster")
	require.Equal(t, []string{"1", "1", "1", "1"}, []string{got["nodes"], got["nodes_answered"], got["curr_items"], got["cmd_set"]})
	require.NotContains(t, got, "pid")
	require.Equal(t, "ERROR\r\n", string(f.do([]byte("stats cluste\r\n"))), "cluster cannot be abbreviated")
}
