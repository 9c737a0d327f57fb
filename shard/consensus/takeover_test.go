package consensus

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// legacyDir is a directory with the data of an earlier keeper: 32 shards at epoch 7, with
// fenced intents noted in shard 3.
func (o *observer) legacyDir() (Config, string) {
	c := o.config("")
	c.Shards = 0
	file := filepath.Join(c.Dir, "older")
	require.NoError(o.t, os.WriteFile(file, nil, 0o600))
	c.Takeover = func() (*Takeover, error) {
		if _, err := os.Stat(file); err != nil {
			return nil, nil
		}
		e := control.Init{Cluster: "old-cluster", Version: 1 << 20, Settings: control.Settings{TTL: 2 * time.Second, Intent: 20 * time.Second}}
		for range 32 {
			e.Shards = append(e.Shards, control.InitialShard{Epoch: 7})
		}
		e.Shards[3].Noted = shard.Note{Fenced: true}
		e.Shards[4].DoubtBelow = shard.Epoch(6).Base()
		return &Takeover{Node: "old", First: e, Finish: func() error { return os.Remove(file) }}, nil
	}
	return c, file
}

// checkTakeover checks a node that runs with that data.
func (o *observer) checkTakeover(n *running, file string) {
	o.t.Helper()
	o.allServed(5 * time.Second)
	o.eventually("Finish was called", 5*time.Second, func() bool { _, err := os.Stat(file); return err != nil })
	require.Equal(o.t, "old", n.ID())
	m := n.Map()
	require.Equal(o.t, "old-cluster", m.Cluster)
	require.Greater(o.t, m.Version, uint64(1<<20), "clients accept only newer maps")
	n.View(func(st *control.State) {
		require.NoError(o.t, st.Check())
		require.Equal(o.t, 2*time.Second, st.Settings.TTL)
		require.Equal(o.t, 20*time.Second, st.Settings.Intent)
		for i := range st.Shards {
			require.Greater(o.t, st.Shards[i].Epoch, shard.Epoch(7))
			require.Equal(o.t, i == 3 || i == 4, st.Shards[i].DoubtBelow != 0, "shard %d", i)
		}
	})
}

func TestTakeover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		c, file := o.legacyDir()
		n := o.start(c)
		o.checkTakeover(n, file)
		require.NoError(t, n.stopClean())
		n = o.start(n.cfg)
		o.checkTakeover(n, file)
		n2 := o.start(o.config("n2", n.Addr().String()))
		o.eventually("n2 owns half", 10*time.Second, func() bool { _, by := o.served(); return by["n2"] == 16 })
		require.Equal(t, "old-cluster", n2.Map().Cluster)
	})
}

// After a crash at any point the next start continues the takeover.
func TestTakeoverAfterACrash(t *testing.T) {
	t.Run("before the directory has an identity", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			o := newCrashObserver(t)
			c, file := o.legacyDir()
			wrong := c
			wrong.Join = []string{"127.0.0.1:1"}
			_, err := Open(wrong)
			require.ErrorContains(t, err, "two clusters cannot merge: omit --join")
			o.checkTakeover(o.start(c), file)
		})
	})
	t.Run("before it knows its cluster", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			o := newCrashObserver(t)
			c, file := o.legacyDir()
			n, err := Open(c)
			require.NoError(t, err)
			require.NoError(t, n.Stop(t.Context()))
			require.NoFileExists(t, filepath.Join(c.Dir, identityName))
			o.checkTakeover(o.start(c), file)
		})
	})
	t.Run("before the first entry", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			o := newCrashObserver(t)
			c, file := o.legacyDir()
			n, err := Open(c)
			require.NoError(t, err)
			require.NoError(t, n.Enter(t.Context()))
			require.NoError(t, n.SaveIdentity())
			require.NoError(t, n.Stop(t.Context()))
			require.FileExists(t, file)
			o.checkTakeover(o.start(c), file)
		})
	})
	t.Run("before the directory knows of the first entry", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			o := newCrashObserver(t)
			c, file := o.legacyDir()
			n := o.start(c)
			o.checkTakeover(n, file)
			epoch := n.Map().Epochs[0]
			n.end(errKilled)
			<-n.done
			id, err := readIdentity(c.Dir, &Config{})
			require.NoError(t, err)
			id.Phase = forming
			require.NoError(t, id.save(c.Dir))
			require.NoError(t, os.WriteFile(file, nil, 0o600))
			n = o.start(c)
			o.checkTakeover(n, file)
			require.Greater(t, n.Map().Epochs[0], epoch, "the log has precedence over the former data")
		})
	})
	t.Run("before Finish", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			o := newCrashObserver(t)
			c, file := o.legacyDir()
			n := o.start(c)
			o.checkTakeover(n, file)
			require.NoError(t, n.stopClean())
			require.NoError(t, os.WriteFile(file, nil, 0o600))
			o.checkTakeover(o.start(c), file)
		})
	})
}

func TestTakeoverRefusesOtherFlags(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		c, _ := o.legacyDir()
		refused := func(sentence string, change func(*Config)) {
			t.Helper()
			wrong := c
			change(&wrong)
			_, err := Open(wrong)
			require.ErrorContains(t, err, sentence)
			require.NoFileExists(t, filepath.Join(c.Dir, identityName))
		}
		refused("start it with --node-id old", func(c *Config) { c.NodeID = "n1" })
		refused("omit --cluster-id", func(c *Config) { c.ClusterID = "other" })
		refused("start with --shards 32, or omit it", func(c *Config) { c.Shards = 64 })
		refused("epochs are used up", func(c *Config) {
			read := c.Takeover
			c.Takeover = func() (*Takeover, error) {
				f, err := read()
				f.First.Shards[1].Epoch = shard.MaxEpoch
				return f, err
			}
			c.Dir = t.TempDir()
		})
	})
}
