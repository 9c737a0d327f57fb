package raftio

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

const inspectedEntries = 300

// writtenLog returns the pages of a file whose log needs branches.
func writtenLog(t *testing.T) []byte {
	dir := t.TempDir()
	d, err := OpenDisk(dir, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	var entries []*raft.Log
	for i := range uint64(inspectedEntries) {
		entries = append(entries, &raft.Log{Index: i + 1, Term: 1, Data: fmt.Appendf(nil, "entry %0200d", i)})
	}
	require.NoError(t, d.log.StoreLogs(entries))
	require.NoError(t, d.Close())
	data, err := os.ReadFile(filepath.Join(dir, LogName))
	require.NoError(t, err)
	page := os.Getpagesize()
	return data[:(len(bytes.TrimRight(data, "\x00"))/page+1)*page]
}

func dirWithLog(t *testing.T, data []byte) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, LogName), data, 0o600))
	return dir
}

func TestInspectFindsDamage(t *testing.T) {
	good, page := writtenLog(t), os.Getpagesize()
	damaged := map[string][]byte{
		"zeroed heads":    slices.Concat(make([]byte, 2*page), good[2*page:]),
		"zeroed pages":    slices.Concat(good[:2*page], make([]byte, len(good)-2*page)),
		"one page":        good[:page],
		"half the pages":  good[:len(good)/2],
		"a changed entry": bytes.Replace(good, []byte("entry 0"), []byte("entry 1"), 1),
	}
	for name, data := range damaged {
		dir := dirWithLog(t, data)
		_, err := Inspect(dir)
		require.ErrorIs(t, err, ErrDamaged, name)
		require.ErrorContains(t, err, dir, name)
		after, err := os.ReadFile(filepath.Join(dir, LogName))
		require.NoError(t, err)
		require.Equal(t, data, after, name)
	}
}

// branchKeys returns the offsets of the keys in the file's branch page.
func branchKeys(t *testing.T, file []byte) (offsets []int) {
	const flagsAt, countAt, branchFlag, headLen, elementLen, keyLen = 8, 10, 1, 16, 16, 8
	for at := 0; at < len(file); at += os.Getpagesize() {
		count := int(binary.NativeEndian.Uint16(file[at+countAt:]))
		for i := 0; i < count && binary.NativeEndian.Uint16(file[at+flagsAt:]) == branchFlag; i++ {
			offsets = append(offsets, at+headLen+count*elementLen+i*keyLen)
		}
	}
	require.NotEmpty(t, offsets)
	return offsets
}

// A change in a free page is harmless. After any other one, OpenDisk would panic unless Inspect had found it.
func TestALogThatPassesInspectionOpens(t *testing.T) {
	good, page := writtenLog(t), os.Getpagesize()
	var changed [][]byte
	for at := 2 * page; at < len(good); at += page {
		changed = append(changed, slices.Concat(good[:at], make([]byte, page), good[at+page:]))
	}
	for _, at := range branchKeys(t, good)[1:] { // see countKeys for the first one
		higher, lower := slices.Clone(good), slices.Clone(good)
		higher[at+7]++
		lower[at+7]--
		changed = append(changed, higher, lower)
	}
	found := 0
	for _, data := range changed {
		dir := dirWithLog(t, data)
		if _, err := Inspect(dir); err != nil {
			require.ErrorIs(t, err, ErrDamaged)
			found++
			continue
		}
		d, err := OpenDisk(dir, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		require.NoError(t, d.log.GetLog(inspectedEntries, new(raft.Log)))
		require.NoError(t, d.Close())
	}
	require.Greater(t, found, len(changed)/2)
}

func TestInspectAcceptsHealthyAndNewLogs(t *testing.T) {
	used, err := Inspect(dirWithLog(t, writtenLog(t)))
	require.NoError(t, err)
	require.True(t, used)

	withoutBuckets := t.TempDir()
	db, err := bbolt.Open(filepath.Join(withoutBuckets, LogName), 0o600, nil)
	require.NoError(t, err)
	require.NoError(t, db.Close())
	for _, dir := range []string{t.TempDir(), dirWithLog(t, nil), withoutBuckets} {
		used, err := Inspect(dir)
		require.NoError(t, err)
		require.False(t, used)
	}
}

func TestAnUnreadableLogIsNotDamaged(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, LogName, "entry"), 0o700)) // each read of a directory fails
	_, err := Inspect(dir)
	require.ErrorContains(t, err, "cannot read")
	require.NotErrorIs(t, err, ErrDamaged)
}
