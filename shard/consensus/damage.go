package consensus

import (
	"errors"
	"fmt"

	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
)

// ErrDamaged means that the log in the data directory is damaged, so that no start on that directory can succeed.
var ErrDamaged = raftio.ErrDamaged

// checkLog changes nothing, so a directory that it refuses keeps its saved values.
func checkLog(dir string, id *identity) error {
	used, err := raftio.Inspect(dir)
	if err == nil && !used && id.Phase == member {
		err = fmt.Errorf("data directory %s is %w: it has lost the log of %s, with its votes", dir, ErrDamaged, id.Node)
	}
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf(`%w: see "Recovery" in docs/runbook.md, and follow "Replace a node" for a member of a cluster, `+
			`or "Start a new cluster" for a single node`, err)
	}
	return err
}
