package consensus

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
)

const watchDirectoryEvery = 5 * time.Second

// watchDirectory reports a data directory that has lost its files. Writes to the open log still succeed then, so nothing else fails before the next start.
func (n *Node) watchDirectory() {
	missing := func(name string) bool {
		_, err := os.Stat(filepath.Join(n.cfg.Dir, name))
		return errors.Is(err, fs.ErrNotExist)
	}
	for n.runsFor(watchDirectoryEvery) {
		vanished := missing(identityName) || missing(raftio.LogName)
		known := n.gauges.vanished.Swap(vanished)
		if vanished && !known {
			n.cfg.Logger.Error("the data directory has vanished: this node serves on, but cannot start again as the same member; run leasectl doctor", "dir", n.cfg.Dir)
		}
	}
}
