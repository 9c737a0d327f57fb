package node

import (
	"github.com/leasecache/leasecache/shard/consensus"
	"github.com/leasecache/leasecache/shard/control"
	"github.com/leasecache/leasecache/shard/single"
)

// readLegacy reads the data directory of a release without clusters, for a cluster
// to take over. It returns nil if dir has no such files.
func readLegacy(dir string) (*consensus.Takeover, error) {
	l, there, err := single.ReadLegacy(dir)
	if err != nil || !there {
		return nil, err
	}
	e := control.Init{
		Cluster: l.Cluster, Version: l.Version, Settings: control.Settings{TTL: l.SessionTTL, Intent: l.LongestIntent},
		Shards: make([]control.InitialShard, len(l.Shards)),
	}
	for i, s := range l.Shards {
		e.Shards[i] = control.InitialShard{Epoch: s.Epoch, DoubtBelow: s.DoubtBelow, Noted: s.Noted}
	}
	return &consensus.Takeover{Node: l.Node, First: e, Finish: func() error { return single.EndLegacy(dir) }}, nil
}
