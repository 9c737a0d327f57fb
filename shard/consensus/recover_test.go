package consensus

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

// testClock can be put forward, instead of waiting.
type testClock struct {
	mu   sync.Mutex
	read func() control.Reading
	by   time.Duration
}

func (c *testClock) now() control.Reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.read()
	return control.Reading{Mono: r.Mono + control.Mono(c.by), Wall: r.Wall + control.Wall(c.by)}
}

func (c *testClock) forward(by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.by += by
}

// logBuffer is a log that a test reads.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *logBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *logBuffer) has(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.b.String(), text)
}

func (s *logBuffer) count(text string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Count(s.b.String(), text)
}

func (s *logBuffer) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.b.Reset()
}

func (s *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(s, nil)) }

func TestRecoverFromALostMajority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		clock := &testClock{read: o.clock}
		o.clock = clock.now
		nodes := o.three()
		left, lost := nodes[2], nodes[:2]
		noted := shard.ID(slices.Index(left.Map().Owners, 2))
		require.NoError(t, left.Keeper().Note(t.Context(), noted, left.Map().Epochs[noted], shard.Note{Fenced: true}))
		before := left.Map()
		for _, n := range nodes {
			n.kill()
		}

		r, err := Recover(left.cfg.Dir, false)
		require.NoError(t, err)
		require.Equal(t, "n3", r.Node)
		require.Equal(t, []string{"n1", "n2", "n3"}, r.Voters)
		require.Equal(t, 36*time.Second, r.Wait.Truncate(time.Second))
		d, err := raftio.OpenDisk(left.cfg.Dir, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		was, err := replay(d)
		require.NoError(t, err)
		require.EqualValues(t, 1, was.st.Incarnation, "a trial run changes nothing")
		require.NoError(t, d.Close())

		_, err = Recover(left.cfg.Dir, true)
		require.NoError(t, err)
		_, err = Recover(left.cfg.Dir, true)
		require.ErrorContains(t, err, "n3 is the only voter, so no majority is lost: start it")
		left.cfg.Cluster = left.Addr().String() // the address that other nodes know
		left = o.start(left.cfg)
		o.eventually("it leads", 5*time.Second, func() bool { id, ok, _ := left.Leader(); return ok && id == "n3" })
		time.Sleep(4 * time.Second)
		sum, _ := o.served()
		require.Zero(t, sum, "a node that was cut off may serve until the longest possible session ends")
		clock.forward(30 * time.Second)
		time.Sleep(time.Second)
		sum, _ = o.served()
		require.Zero(t, sum)
		clock.forward(2200 * time.Millisecond)
		o.allServed(5 * time.Second)
		after := left.Map()
		require.Equal(t, before.Cluster, after.Cluster)
		require.Greater(t, after.Version, before.Version)
		for i := range after.Epochs {
			require.Greater(t, after.Epochs[i], before.Epochs[i]+4096)
		}
		left.View(func(st *control.State) {
			require.NoError(t, st.Check())
			for i := range st.Shards {
				require.NotZero(t, st.Shards[i].DoubtBelow)
			}
		})
		require.NoError(t, left.Keeper().Note(t.Context(), 3, after.Epochs[3], shard.Note{Fenced: true}), "writers can continue")

		// Former members end with an error that says what to do, even if they are a majority of
		// the old cluster.
		ghosts := []*running{lost[0].restart(), lost[1].restart()}
		for _, ghost := range ghosts {
			require.ErrorContains(t, ghost.ends(), "was recovered without "+ghost.ID()+": start "+ghost.ID()+" on an empty data directory under another --node-id, with --join")
		}
		_, by := o.served()
		require.Equal(t, map[string]int{"n3": 32}, by)
		_, err = Open(ghosts[0].cfg)
		require.ErrorContains(t, err, "was recovered without n1", "the directory records it")
		_, err = Recover(ghosts[0].cfg.Dir, true)
		require.ErrorContains(t, err, "was recovered without n1")

		// A new node joins and gets the recovered state.
		n4 := o.start(o.config("n4", left.Addr().String()))
		o.eventually("the new one owns half", 20*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by["n4"] == 16
		})
		n4.View(func(st *control.State) {
			left.View(func(other *control.State) { require.Equal(t, other.Incarnation, st.Incarnation) })
		})
	})
}

// After a crash Recover must run again before the node starts. The crash can leave only the
// mark that it began, or the new snapshot beside the old log, or everything but the end of the
// mark.
func TestRecoveryAfterACrash(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newCrashObserver(t)
		nodes := o.three()
		for _, n := range nodes {
			n.kill()
		}
		for name, undo := range map[string][]string{
			"at its beginning": {"raft.db", "snapshots"}, "before the log was removed": {"raft.db"}, "at its end": nil,
		} {
			func() {
				t.Log(name)
				dir := t.TempDir()
				require.NoError(t, os.CopyFS(dir, os.DirFS(nodes[0].cfg.Dir)))
				_, err := Recover(dir, true)
				require.NoError(t, err)
				for _, name := range undo {
					require.NoError(t, os.RemoveAll(filepath.Join(dir, name)))
				}
				if undo != nil {
					was := filepath.Join(t.TempDir(), "was")
					require.NoError(t, os.CopyFS(was, os.DirFS(nodes[0].cfg.Dir)))
					for _, name := range undo {
						require.NoError(t, os.Rename(filepath.Join(was, name), filepath.Join(dir, name)))
					}
				}
				id, err := readIdentity(dir, &Config{})
				require.NoError(t, err)
				id.Phase = recovering
				require.NoError(t, id.save(dir))
				cfg := nodes[0].cfg
				cfg.Dir = dir
				_, err = Open(cfg)
				require.ErrorContains(t, err, "a recovery was interrupted: run `leasectl recover` again")

				time.Sleep(time.Second) // snapshots are named after the time
				_, err = Recover(dir, true)
				require.NoError(t, err)
				d, err := raftio.OpenDisk(dir, slog.New(slog.DiscardHandler))
				require.NoError(t, err)
				defer d.Close()
				k, err := replay(d)
				require.NoError(t, err)
				require.NoError(t, k.st.Check())
				require.Greater(t, k.st.Incarnation, uint64(1)<<32)
				require.Len(t, k.voters.Servers, 1)
				first, err := d.Log().FirstIndex()
				require.NoError(t, err)
				require.Zero(t, first, "a joining node would get the old log")
			}()
		}
	})
}

func TestRecoverRefuses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		refused := func(dir, sentence string) {
			t.Helper()
			_, err := Recover(dir, true)
			require.ErrorContains(t, err, sentence)
		}
		empty := t.TempDir()
		refused(empty, "give --data-dir the one that leasecached was started with")
		refused(filepath.Join(empty, "missing"), "is not the data directory of a node")
		names, err := os.ReadDir(empty)
		require.NoError(t, err)
		require.Empty(t, names)

		o := newObserver(t)
		n := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		refused(n.cfg.Dir, "stop the node first")
		require.NoError(t, n.stopClean())
		refused(n.cfg.Dir, "n1 is the only voter, so no majority is lost: start it")
		o.start(n.cfg)
		o.allServed(5 * time.Second)

		joins := o.start(o.config("n2", "127.0.0.1:1"))
		time.Sleep(time.Second)
		require.NoError(t, joins.stopClean())
		refused(joins.cfg.Dir, "n2 has no data of its cluster yet")
	})
}

func TestTwoRecoveriesAreTwoClusters(t *testing.T) {
	require.NotEqual(t, incarnationAfter(1), incarnationAfter(1))
	require.Greater(t, incarnationAfter(incarnationAfter(1)), incarnationAfter(1))
}
