package single

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/leasecache/leasecache/shard"
)

// Open locks the directory until the Keeper is closed, and creates it if it is missing. It
// gives every shard a new epoch and returns when that is on disk. A directory without a
// state is a new cluster; one with an unreadable state is an error.
//
// The error is one sentence. It wraps ErrLocked, ErrDamaged, ErrTooNew, ErrMismatch,
// ErrSettings, ErrEpochs, ErrNotWritten, ErrUnknown or an error of the file system.
func Open(dir string, o Options) (*Keeper, error) {
	return open(dir, o, realDisk)
}

func open(dir string, o Options, d disk) (*Keeper, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	dir = filepath.Clean(dir)
	if err := makeDir(dir); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	// Lock before reading the state: otherwise another process could use the same epochs.
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	st, err := start(dir, o, d)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	save := func(st *state) error {
		if err := stillLocked(dir, lock); err != nil {
			return err
		}
		return d.write(dir, encode(st))
	}
	return newKeeper(st, save, lock, nil), nil
}

// start reads the state, or makes the one of a new cluster, and writes its successor.
func start(dir string, o Options, d disk) (*state, error) {
	st, err := read(dir)
	if errors.Is(err, os.ErrNotExist) {
		st, err = newCluster(o)
	} else if err == nil {
		err = o.compare(dir, st.settings)
	}
	if err != nil {
		return nil, err
	}
	if err := st.restart(); err != nil {
		return nil, err
	}
	// Write before serving: otherwise the next start could issue tokens of this epoch again.
	return st, d.write(dir, encode(st))
}

// read returns the state in the directory. The error wraps os.ErrNotExist if there is none.
func read(dir string) (*state, error) {
	path := filepath.Join(dir, stateName)
	// Do not just open it: a dangling link would look like a missing state, which means a
	// new cluster, and opening a pipe blocks.
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	if kind := info.Mode().Type(); kind != 0 {
		return nil, fmt.Errorf("%s is %w: it is not a file but %s; nothing was changed: restore the file, or "+
			"move the directory away to start a new cluster, with its own id and fence rows", path, ErrDamaged, kindOf(kind))
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	st, err := decode(data)
	if errors.Is(err, ErrDamaged) {
		return nil, fmt.Errorf("%s is %w; nothing was changed: "+
			"move the directory away to start a new cluster, with its own id and fence rows", path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s was %w", path, err)
	}
	return st, nil
}

func kindOf(kind os.FileMode) string {
	switch kind {
	case os.ModeSymlink:
		return "a symbolic link"
	case os.ModeDir:
		return "a directory"
	case os.ModeNamedPipe:
		return "a pipe"
	}
	return "a file of type " + kind.String()
}

func newCluster(o Options) (*state, error) {
	s := o.settings()
	if err := s.check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSettings, err)
	}
	return first(s, shard.Epoch(rand.Uint32N(1<<22-1))), nil
}

// Ephemeral returns a Keeper without a disk. Its first epoch is random from 1 to 2^22-1, so
// tokens of earlier starts are unlikely to be issued again. A restart forgets whether intents
// may still commit, so the Keeper allows none, unless the user accepts that (volatileIntents).
// Then Options need a ClusterID: with a generated one, each start would have new fence rows.
// The error wraps ErrSettings.
func Ephemeral(o Options, volatileIntents bool) (*Keeper, error) {
	if volatileIntents && o.ClusterID == "" {
		return nil, fmt.Errorf("%w: volatile intents need a cluster id, or no fence row matches", ErrSettings)
	}
	st, err := newCluster(o)
	if err != nil {
		return nil, err
	}
	if err := st.restart(); err != nil {
		return nil, err
	}
	var noIntents error
	if !volatileIntents {
		noIntents = ErrNoIntents
	}
	save := func(*state) error { return nil }
	k := newKeeper(st, save, io.NopCloser(nil), noIntents)
	k.ephemeral = true
	return k, nil
}
