package warmfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

var frames = []string{"one", "", "three"}

// write makes the file, and returns its bytes.
func write(t *testing.T, dir string) []byte {
	require.NoError(t, Write(dir, Name, func(write func([]byte) error) (err error) {
		for _, frame := range frames {
			err = errors.Join(err, write([]byte(frame)))
		}
		return err
	}))
	data, err := os.ReadFile(filepath.Join(dir, Name))
	require.NoError(t, err)
	return data
}

func take(dir string) ([]string, error) {
	got := []string{}
	r, err := Open(dir, Name)
	if err != nil {
		return got, err
	}
	defer r.Close()
	if err := r.Remove(); err != nil {
		return got, err
	}
	for {
		frame, err := r.Read()
		if err != nil {
			return got, err
		}
		got = append(got, string(frame))
	}
}

func TestSchedule_H15a_FileIsReadOnce(t *testing.T) {
	dir := t.TempDir()
	write(t, dir)
	got, err := take(dir)
	require.Equal(t, frames, got)
	require.Equal(t, io.EOF, err)
	_, err = take(dir)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

// A backup of the data directory has the log of its time, which cannot show a later start.
func TestSchedule_H15b_CopyIsRecognized(t *testing.T) {
	original, backup := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(backup, Name), write(t, original), 0o600))
	for dir, isCopy := range map[string]bool{original: false, backup: true} {
		r, err := Open(dir, Name)
		require.NoError(t, err)
		require.Equal(t, isCopy, r.IsCopy)
		require.NoError(t, r.Close())
	}
}

func TestDamageEndsTheFrames(t *testing.T) {
	dir := t.TempDir()
	for fromEnd := 1; fromEnd < 40; fromEnd++ {
		data := write(t, dir)
		data[len(data)-fromEnd] ^= 0x10
		require.NoError(t, os.WriteFile(filepath.Join(dir, Name), data, 0o600))
		got, err := take(dir)
		require.ErrorIs(t, err, errDamaged)
		require.Equal(t, frames[:len(got)], got)
	}
}

func TestFailedWriteLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	require.ErrorIs(t, Write(dir, Name, func(func([]byte) error) error { return syscall.ENOSPC }), syscall.ENOSPC)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}
