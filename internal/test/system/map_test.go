package system

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// clusterMap is the JSON of lm, as documented.
type clusterMap struct {
	Version      *uint64 `json:"version"`
	Cluster      string  `json:"cluster"`
	Shards       int     `json:"shards"`
	Hash         string  `json:"hash"`
	SessionTTLMs int     `json:"session_ttl_ms"`
	Nodes        []struct {
		ID    string `json:"id"`
		Addr  string `json:"addr"`
		State string `json:"state"`
	} `json:"nodes"`
	Owners []int    `json:"owners"`
	Epochs []uint64 `json:"epochs"`
}

func TestMap(t *testing.T) {
	t.Parallel()
	dir := process.DataDir(t)
	p := process.Start(t, process.Options{Flags: []string{"--shards", "16", "--node-id", "n7"}, DataDir: dir})
	first, line := awaitEpochsAbove(t, p, make([]uint64, 16))
	require.NotNil(t, first.Version)
	require.Contains(t, line, fmt.Sprintf(" m%d", *first.Version))
	require.NotEmpty(t, first.Cluster)
	require.Equal(t, 16, first.Shards)
	require.Equal(t, "xxh64", first.Hash)
	require.Equal(t, 3000, first.SessionTTLMs)
	require.Len(t, first.Nodes, 1)
	require.Equal(t, "n7", first.Nodes[0].ID)
	require.Equal(t, p.Listen, first.Nodes[0].Addr)
	require.Equal(t, "alive", first.Nodes[0].State)
	require.Equal(t, make([]int, 16), first.Owners, "the one node owns every shard")

	require.NoError(t, p.Stop())
	p = process.Start(t, process.Options{Flags: []string{"--node-id", "n7", "--shards", "16"}, DataDir: dir})
	second, _ := awaitEpochsAbove(t, p, first.Epochs) // every start raises every epoch
	require.Equal(t, first.Cluster, second.Cluster, "a restart keeps the cluster's id")
}

// awaitEpochsAbove reads the node's map until each shard has an owner and a higher epoch than in old.
// A node limits how often it rebuilds its map, so it can be ready before the map shows its shards.
func awaitEpochsAbove(t *testing.T, p *process.Process, old []uint64) (m clusterMap, line string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		m, line = readMap(t, p.Listen)
		require.Len(c, m.Epochs, len(old))
		require.NotContains(c, m.Owners, -1)
		for shard, epoch := range m.Epochs {
			require.Greater(c, epoch, old[shard], "the epoch of shard %d", shard)
		}
	}, patience, 50*time.Millisecond)
	return m, line
}

func readMap(t *testing.T, addr string) (clusterMap, string) {
	t.Helper()
	c := dial(t, addr)
	_, err := io.WriteString(c, "lm\r\n")
	require.NoError(t, err)
	r := bufio.NewReader(c)
	line, err := r.ReadString('\n')
	require.NoError(t, err)
	var size int
	_, err = fmt.Sscanf(line, "VA %d ", &size)
	require.NoError(t, err, line)
	body := make([]byte, size+2)
	_, err = io.ReadFull(r, body)
	require.NoError(t, err)
	require.Equal(t, "\r\n", string(body[size:]))
	var m clusterMap
	require.NoError(t, json.Unmarshal(body[:size], &m))
	return m, strings.TrimSpace(line)
}
