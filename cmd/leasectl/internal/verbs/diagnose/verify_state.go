package diagnose

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verify"
	"github.com/leasecache/leasecache/internal/atomicfile"
)

// stateFile keeps the progress of leasectl verify. Without a path it keeps nothing.
type stateFile struct {
	path string

	Job   string        `json:"job"` // a hash of everything that must be the same to continue
	State *verify.State `json:"state"`
}

// load returns the saved state of a job, or a new one.
func (f *stateFile) load(job ...any) (*verify.State, error) {
	hash := fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%#v", job)))
	switch data, err := os.ReadFile(f.path); {
	case f.path == "" || errors.Is(err, fs.ErrNotExist):
		f.Job, f.State = hash, verify.NewState()
	case err != nil:
		return nil, fmt.Errorf("--state: %w", err)
	case json.Unmarshal(data, f) != nil || f.State == nil:
		return nil, fmt.Errorf("%w: %s is not a state file of leasectl verify: name another file", cli.ErrUsage, f.path)
	case f.Job != hash:
		return nil, fmt.Errorf("%w: %s belongs to another cluster, database, mapping, --prefix, --disk or --invalidate: remove it to start again", cli.ErrUsage, f.path)
	}
	return f.State, nil
}

// save replaces the file in one step. Only its owner can read it, because it has keys and parts of values.
func (f *stateFile) save() error {
	if f.path == "" {
		return nil
	}
	err := atomicfile.WriteFunc(f.path, atomicfile.Options{Durability: atomicfile.SyncAllIfAllowed}, func(next *os.File) error {
		return json.NewEncoder(next).Encode(f)
	})
	if err != nil {
		return fmt.Errorf("--state: %w", err)
	}
	return nil
}

func (f *stateFile) remove() error {
	if f.path == "" {
		return nil
	}
	return os.Remove(f.path)
}
