package consensus

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
)

// cutFirstStart returns the settings of a directory in a phase, whose raft.db has these numbers and no entry.
func (o *observer) cutFirstStart(p phase, numbers map[string]uint64) Config {
	c := o.config("n1")
	n, err := Open(c)
	require.NoError(o.t, err)
	require.NoError(o.t, n.Enter(o.t.Context()))
	n.id.Phase = p
	require.NoError(o.t, n.id.save(c.Dir))
	require.NoError(o.t, n.Stop(o.t.Context()))
	store, err := raftboltdb.NewBoltStore(filepath.Join(c.Dir, raftio.LogName))
	require.NoError(o.t, err)
	for key, number := range numbers {
		require.NoError(o.t, store.SetUint64([]byte(key), number))
	}
	require.NoError(o.t, store.Close())
	return c
}

func TestAStartAfterAKillInTheFirstOne(t *testing.T) {
	for name, c := range map[string]struct {
		phase   phase
		numbers map[string]uint64
		serves  bool
	}{
		"before the term":                {forming, nil, true},
		"between the term and the entry": {forming, map[string]uint64{"CurrentTerm": 1}, true},
		"a node that has voted":          {forming, map[string]uint64{"CurrentTerm": 1, "LastVoteTerm": 1}, false},
		"a node in a later term":         {forming, map[string]uint64{"CurrentTerm": 2}, false},
		"a joining node":                 {joining, map[string]uint64{"CurrentTerm": 1}, false},
		"a member":                       {member, map[string]uint64{"CurrentTerm": 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newCrashObserver(t)
				n := o.start(o.cutFirstStart(c.phase, c.numbers))
				time.Sleep(5 * time.Second)
				served, _ := o.served()
				require.Equal(t, c.serves, served == 32, "%d shards are served", served)
				require.Equal(t, c.serves, n.Voters() == 1)
			})
		})
	}
}

// A lost log must not pass for a first start, however briefly the node has served.
func TestANodeThatHasServedMissesItsLog(t *testing.T) {
	for name, start := range map[string]func(*observer) *running{
		"the first node": func(o *observer) *running { return o.start(o.config("n1")) },
		"a joining node": func(o *observer) *running {
			first := o.start(o.config("n1"))
			o.allServed(5 * time.Second)
			return o.start(o.config("n2", first.Addr().String()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newObserver(t)
				n := start(o)
				o.eventually("it has a session", 5*time.Second, n.hadSession.Load)
				n.kill()
				require.NoError(t, os.Truncate(filepath.Join(n.cfg.Dir, raftio.LogName), 0))
				again, err := Open(n.cfg)
				if err == nil {
					defer again.Stop(t.Context())
				}
				require.ErrorIs(t, err, ErrDamaged)
			})
		})
	}
}
