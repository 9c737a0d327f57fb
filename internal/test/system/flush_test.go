package system

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// flush sends a node the request of leasectl flush.
func flush(t *testing.T, p *process.Process, doubt bool, wait time.Duration) (int, string) {
	t.Helper()
	return postAdmin(t, p, "flush", fmt.Sprintf(`{"doubt":%v,"wait_ms":%d}`, doubt, wait.Milliseconds()))
}

func postAdmin(t testing.TB, p *process.Process, verb, body string) (int, string) {
	t.Helper()
	resp, err := http.Post("http://"+p.Admin+"/api/v1/"+verb, "application/json", strings.NewReader(body))
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(text)
}

func sendTo(t *testing.T, p *process.Process, request string) string {
	t.Helper()
	line, err := sendOnce(p.Listen, request+"\r\n")
	require.NoError(t, err)
	return line
}

// tokenOf returns the token in a reply, which must have one.
func tokenOf(t *testing.T, reply string) uint64 {
	t.Helper()
	token := tokenIn(reply, 'L')
	require.NotZero(t, token, reply)
	return token
}

// TestSchedule_R13_FlushDoubt, on one node:
//
//	1 W1 has intent T1 and stalls; the intent expires. 2 A recoverer fences at T2 and clears the doubt.
//	3 The source fails over to a standby that does not have the fence row.
//	4 Plain flush: no doubt is left; a reader fills v0. 5 W1 resumes, on the new primary: the
//	row is below T1, it passes, and commits v1.
//
// After flush --doubt no reader can fill in step 4 before a recoverer raises the fence above T1.
func TestSchedule_R13_FlushDoubt(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	p := process.Start(t, process.Options{Flags: []string{"--shards", "4"}, DataDir: process.DataDir(t)})
	w1 := tokenOf(t, sendTo(t, p, "lw k F e50"))
	time.Sleep(100 * time.Millisecond)
	require.Equal(t, "QU X", sendTo(t, p, "lg k"))
	require.Equal(t, "HD", sendTo(t, p, fmt.Sprintf("lf k L%d", w1+1)))
	require.Equal(t, "STORED", sendTo(t, p, "set k 0 0 2\r\nv0"))

	// A plain flush only drops the values.
	status, text := flush(t, p, false, 0)
	require.Equal(t, http.StatusOK, status, text)
	lease := tokenOf(t, sendTo(t, p, "lg k"))
	require.Equal(t, "HD", sendTo(t, p, fmt.Sprintf("ls k 2 L%d\r\nv0", lease)), "a plain flush leaves the hole open")

	status, text = flush(t, p, true, 0)
	require.Equal(t, http.StatusOK, status, text)
	require.Contains(t, text, `"shards":4`)
	for id := range shard.ID(4) {
		key := inShard("r", id, 4, 1)[0]
		require.Equal(t, "QU X", sendTo(t, p, "lg "+key), "shard %d", id)
	}
	require.Equal(t, "QU X", sendTo(t, p, "lg k"))
	require.Contains(t, sendTo(t, p, fmt.Sprintf("ls k 2 L%d\r\nv0", lease)), "NS r")
	// An older fence does not clear the doubt; a fence above W1 in the new epoch does.
	require.Equal(t, "HD", sendTo(t, p, fmt.Sprintf("lf k L%d", lease)))
	require.Equal(t, "QU X", sendTo(t, p, "lg k"))
	fence := tokenOf(t, sendTo(t, p, "lg k D"))
	require.Greater(t, fence, w1)
	require.Equal(t, "HD", sendTo(t, p, fmt.Sprintf("lf k L%d", fence)))

	// It can be repeated.
	status, text = flush(t, p, true, 0)
	require.Equal(t, http.StatusOK, status, text)
	require.Equal(t, "QU X", sendTo(t, p, "lg k"))
}

// TestHole_F5_LostCommits flushes three nodes during a move, and again with one node dead: the error
// names the shards that are not flushed, and a repeated flush completes.
func TestHole_F5_LostCommits(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	with := process.Options{Flags: faultFlags("--session-ttl", "10s")} // until then the shards of a dead node have no owner
	c := process.StartCluster(t, with, with, with)
	c.AwaitVoters()
	c.AwaitEven()
	epochs := func(by int) []uint64 {
		m, err := process.ReadMap(c.Listen(by))
		require.NoError(t, err)
		return m.Epochs
	}
	// all requires that every shard is in doubt: it returns no value and grants no plain lease.
	all := func(by int) {
		t.Helper()
		for id := range shard.ID(faultShards) {
			require.Equal(t, "QU X", sendTo(t, c.Nodes[by], "lg "+keyOf("r", int(id))), "shard %d", id)
		}
	}
	for id := range faultShards {
		require.Equal(t, "STORED", sendTo(t, c.Nodes[0], "set "+keyOf("r", id)+" 0 0 2\r\nv0"))
	}
	before := epochs(0)

	// A move of a shard of n2 to n3 is under way.
	owned, err := c.Owned(1, 0)
	require.NoError(t, err)
	moved := make(chan struct{})
	go func() {
		defer close(moved)
		body := strings.NewReader(fmt.Sprintf(`{"shard":%d,"node":"n3"}`, owned[0]))
		if resp, err := http.Post("http://"+c.Nodes[1].Admin+"/api/v1/move", "application/json", body); err == nil {
			_ = resp.Body.Close() // the flush may cancel the move
		}
	}()
	status, text := flush(t, c.Nodes[0], true, 0)
	require.Equal(t, http.StatusOK, status, text)
	<-moved
	all(1)
	for id, e := range epochs(0) {
		require.Greater(t, e, before[id])
	}

	// A node is dead, and its shards have no owner yet.
	dead := 2
	if c.Leader() == dead {
		dead = 1
	}
	owned, err = c.Owned(dead, 0)
	require.NoError(t, err)
	require.NoError(t, c.Nodes[dead].Kill())
	status, text = flush(t, c.Nodes[0], true, 800*time.Millisecond)
	require.Equal(t, http.StatusServiceUnavailable, status, text)
	var e struct{ Error string }
	require.NoError(t, json.Unmarshal([]byte(text), &e))
	require.Contains(t, e.Error, fmt.Sprintf("%d of %d shards are not known", len(owned), faultShards))
	require.Contains(t, e.Error, fmt.Sprintf("n%d did not execute it", dead+1))
	require.Contains(t, e.Error, "repeat the command")
	t.Log(e.Error)

	c.Await("the flush completes after other nodes took over", func() error {
		if status, text := flush(t, c.Nodes[0], true, 3*time.Second); status != http.StatusOK {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	all(0)
	fenceAll(t, c.Nodes[0])
	for id := range shard.ID(faultShards) {
		require.Contains(t, sendTo(t, c.Nodes[0], "lg "+keyOf("r", int(id))), "LE L", "shard %d", id)
	}
}

// fenceAll runs leasectl fence through a node, with a new database.
func fenceAll(t *testing.T, p *process.Process) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "source.db")
	db, err := sql.Open("sqlite", file)
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	resp, err := http.Get("http://" + p.Admin + "/api/v1/status")
	require.NoError(t, err)
	defer resp.Body.Close()
	var status struct{ Cluster string }
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&status))
	require.NoError(t, sqlfence.SQLite(db, sqlfence.Options{}).Install(t.Context(), status.Cluster, faultShards))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, process.Binary(t, "leasectl"), "--server", p.Admin, "fence", "run", "--all", "--sqlite", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
