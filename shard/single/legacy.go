package single

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leasecache/leasecache/internal/atomicfile"
)

// Legacy is the state that another keeper imports from a directory of this package: the
// last State of every shard, with epochs that were served.
type Legacy struct {
	Cluster, Node             string
	Version                   uint64 // of the newest Map
	SessionTTL, LongestIntent time.Duration
	Shards                    []State
}

// importedName is the name of the state file after another keeper imported it.
const importedName = "state.imported"

// ReadLegacy returns the state in a directory, and false if there is none. The caller holds
// the directory's lock, so that no other process changes the state.
func ReadLegacy(dir string) (Legacy, bool, error) {
	st, err := read(dir)
	if errors.Is(err, os.ErrNotExist) {
		return Legacy{}, false, nil
	}
	if err != nil {
		return Legacy{}, false, err
	}
	return Legacy{
		Cluster: st.cluster, Node: st.node, Version: st.version, SessionTTL: st.sessionTTL, LongestIntent: st.longest,
		Shards: slices.Clone(st.shards),
	}, true, nil
}

// EndLegacy renames the state file after the import, so that it is not read again. Without
// a state file it does nothing.
func EndLegacy(dir string) error {
	err := os.Rename(filepath.Join(dir, stateName), filepath.Join(dir, importedName))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}
