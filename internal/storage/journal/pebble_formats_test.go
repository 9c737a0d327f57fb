package journal

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// If one of these tests fails with a new version of Pebble, adapt pebble_formats.go, and keep what stored journals need.

func TestPebbleNamesItsFilesAsExpected(t *testing.T) {
	d, db := create(t)
	commit(t, db, "a", "in a table")
	require.NoError(t, db.replaceLogs(t.Context()))
	commit(t, db, "b", "in a log")
	having := func(text string) []string {
		return d.names(t, func(name string) bool { return strings.Contains(string(d.content(t, name)), text) })
	}
	require.Equal(t, having("in a table"), d.names(t, isTableName))
	require.Equal(t, having("in a log"), d.names(t, isLogName))
}

func TestPebbleWritesTheChunksOfALogAsExpected(t *testing.T) {
	d, db := create(t)
	for range 2 { // the log learns of a sync only during the next commit
		commit(t, db, "a", "small")
	}
	commit(t, db, "b", strings.Repeat("x", 2*blockSize))
	name := slices.Max(d.names(t, isLogName))
	log := d.content(t, name)

	third := 2 * (chunkHead + int(binary.LittleEndian.Uint16(log[atLength:])))
	var kinds []byte
	for _, offset := range []int{0, third, blockSize, 2 * blockSize} {
		head := log[offset:]
		kinds = append(kinds, head[atKind])
		require.Equal(t, binary.LittleEndian.Uint32(log[atNumber:]), binary.LittleEndian.Uint32(head[atNumber:]))
		require.LessOrEqual(t, binary.LittleEndian.Uint64(head[atSynced:]), uint64(offset))
	}
	require.Equal(t, []byte{firstKind, firstKind + 1, firstKind + 2, lastKind}, kinds, "whole, first, middle and last")
	require.Contains(t, name, fmt.Sprint(binary.LittleEndian.Uint32(log[atNumber:]), ".log"))
	require.Contains(t, []int{third / 2, third}, int(binary.LittleEndian.Uint64(log[third+atSynced:])))

	logs, err := d.config().readLogs()
	require.NoError(t, err)
	want := logFile{path: "journal/" + name, notes: [][]byte{{7: 1}, {7: 2}, {7: 3}}, endsCleanly: true}
	require.Equal(t, want, logs[len(logs)-1])
}

func TestPebbleWritesTheChunksOfAManifestAsExpected(t *testing.T) {
	d, db := create(t)
	for range 3 {
		commit(t, db, "a", "x")
		require.NoError(t, db.replaceLogs(t.Context()))
	}
	manifest := d.content(t, slices.Max(d.names(t, isManifestName)))
	var offsets []int
	for at := 0; at < len(manifest); at += manifestChunkHead + int(binary.LittleEndian.Uint16(manifest[at+atLength:])) {
		require.True(t, beginsRecord(manifest[at:]), at)
		offsets = append(offsets, at)
	}
	require.Greater(t, len(offsets), 3)

	require.False(t, hasHole(manifest))
	for at := range manifest {
		changed := slices.Clone(manifest)
		changed[at] ^= 4
		require.Equal(t, at < slices.Max(offsets), hasHole(changed), "a change of byte %d", at)
		require.False(t, hasHole(manifest[:at]), "a crash may cut it at byte %d", at)
	}
}
