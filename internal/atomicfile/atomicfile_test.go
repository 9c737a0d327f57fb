package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// oldFile returns the path of a file with the content "old", in a directory of its own.
func oldFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte("old"), 0o644))
	return path
}

// contents returns the content of each file in the directory of path, by name.
func contents(t *testing.T, path string) map[string]string {
	entries, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	files := make(map[string]string)
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(filepath.Dir(path), e.Name()))
		require.NoError(t, err)
		files[e.Name()] = string(data)
	}
	return files
}

func TestDurabilitySelectsTheSteps(t *testing.T) {
	for durability, want := range map[Durability][]Step{
		SyncAll:          {StepCreate, StepSync, StepRename, StepSyncDir},
		SyncAllIfAllowed: {StepCreate, StepSync, StepRename, StepSyncDir},
		SyncContent:      {StepCreate, StepSync, StepRename},
		SyncNothing:      {StepCreate, StepRename},
	} {
		path := oldFile(t)
		var steps []Step
		record := func(s Step) error { steps = append(steps, s); return nil }
		require.NoError(t, Write(path, []byte("new"), Options{Durability: durability, Before: record}))
		require.Equal(t, want, steps)
		require.Equal(t, map[string]string{"file": "new"}, contents(t, path))
	}
}

func TestFailedStepLeavesOneCompleteFile(t *testing.T) {
	for _, suffix := range []string{"", ".tmp"} {
		for step, want := range map[Step]string{StepCreate: "old", StepSync: "old", StepRename: "old", StepSyncDir: "new"} {
			path := oldFile(t)
			err := Write(path, []byte("new"), Options{TempSuffix: suffix, Before: func(s Step) error {
				if s == step {
					return syscall.EIO
				}
				return nil
			}})
			require.ErrorIs(t, err, syscall.EIO)
			require.EqualError(t, err, syscall.EIO.Error())
			require.Equal(t, step >= StepRename, errors.Is(err, ErrUncertain), "step %d", step)
			require.Equal(t, map[string]string{"file": want}, contents(t, path), "step %d", step)
		}
	}
}

func TestFailedFillKeepsTheOldFile(t *testing.T) {
	path := oldFile(t)
	err := WriteFunc(path, Options{}, func(f *os.File) error {
		_, err := f.WriteString("half")
		require.NoError(t, err)
		return syscall.ENOSPC
	})
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.NotErrorIs(t, err, ErrUncertain)
	require.Equal(t, map[string]string{"file": "old"}, contents(t, path))
}

func TestMissingDirectory(t *testing.T) {
	require.ErrorIs(t, Write(filepath.Join(t.TempDir(), "missing", "file"), nil, Options{}), fs.ErrNotExist)
}

func TestModeAndInode(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o027))
	for mode, want := range map[fs.FileMode]fs.FileMode{0: 0o600, 0o644: 0o640} {
		path := oldFile(t)
		var temp fs.FileInfo
		require.NoError(t, WriteFunc(path, Options{Mode: mode}, func(f *os.File) (err error) {
			temp, err = f.Stat()
			return err
		}))
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, want, info.Mode())
		require.True(t, os.SameFile(temp, info))
	}
}

func TestLeftoverWithSuffixIsReplacedAndNotOpened(t *testing.T) {
	path, other := oldFile(t), oldFile(t)
	require.NoError(t, os.Symlink(other, path+".tmp"))
	require.NoError(t, Write(path, []byte("new"), Options{TempSuffix: ".tmp"}))
	require.Equal(t, map[string]string{"file": "new"}, contents(t, path))
	require.Equal(t, map[string]string{"file": "old"}, contents(t, other))
}

func TestAbandonedFilesAreRemoved(t *testing.T) {
	path := oldFile(t)
	t.Chdir(filepath.Dir(path))
	var temp string
	require.NoError(t, WriteFunc("file", Options{}, func(f *os.File) error { temp = f.Name(); return nil }))
	for _, target := range []string{path, "file"} {
		past := time.Now().Add(-abandonedAfter)
		for _, name := range []string{temp, ".file.new-notes", ".other.new-ABCDEFGHIJ"} {
			require.NoError(t, os.WriteFile(name, nil, 0o600))
			require.NoError(t, os.Chtimes(name, past, past))
		}
		require.NoError(t, Write(target, []byte("new"), Options{}))
		require.Equal(t, map[string]string{"file": "new", ".file.new-notes": "", ".other.new-ABCDEFGHIJ": ""}, contents(t, path))
	}
}

func TestOverlappingWritersBothSucceed(t *testing.T) {
	path := oldFile(t)
	require.NoError(t, WriteFunc(path, Options{}, func(f *os.File) error {
		require.NoError(t, Write(path, []byte("inner"), Options{}))
		_, err := f.WriteString("outer")
		return err
	}))
	require.Equal(t, map[string]string{"file": "outer"}, contents(t, path))
}

func TestADirectoryThatCannotBeSynced(t *testing.T) {
	for cause, isFailure := range map[error]bool{syscall.EINVAL: false, syscall.ENOTSUP: false, syscall.EACCES: false, syscall.EIO: true} {
		refuse := func(s Step) error {
			if s == StepSyncDir {
				return cause
			}
			return nil
		}
		err := Write(oldFile(t), []byte("new"), Options{Durability: SyncAllIfAllowed, Before: refuse})
		require.Equal(t, isFailure, err != nil, "%v", cause)
		require.ErrorIs(t, Write(oldFile(t), []byte("new"), Options{Before: refuse}), cause)
	}
}

func TestMakeDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	require.NoError(t, MakeDir(dir, 0o700))
	require.DirExists(t, dir)
	require.NoError(t, MakeDir(dir, 0o700))
	require.ErrorIs(t, MakeDir(filepath.Join(oldFile(t), "a"), 0o700), syscall.ENOTDIR)
}
