package raftio

import (
	"io"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// A late snapshot does not replace newer entries.
func TestLateSnapshots(t *testing.T) {
	for _, c := range []struct {
		what        string
		first, last uint64 // of the log, all of term 2
		newer       uint64 // index of an existing snapshot; 0: none
		index, term uint64 // of the received one
		ours, ok    bool
	}{
		{what: "newer than the log", first: 1, last: 9, index: 10, term: 2, ok: true},
		{what: "to an empty log", index: 10, term: 2, ok: true},
		{what: "at the log's last entry", first: 1, last: 10, index: 10, term: 2},
		{what: "at an earlier entry", first: 1, last: 12, index: 10, term: 2},
		{what: "below the log's first entry", first: 11, last: 12, index: 10, term: 2},
		{what: "at an entry of another term", first: 1, last: 12, index: 10, term: 3, ok: true},
		{what: "older than another snapshot", newer: 11, index: 10, term: 2},
		{what: "of this node", first: 1, last: 12, index: 10, term: 2, ours: true, ok: true},
	} {
		t.Run(c.what, func(t *testing.T) {
			files, err := raft.NewFileSnapshotStore(t.TempDir(), 2, io.Discard)
			require.NoError(t, err)
			log := raft.NewInmemStore()
			for i := c.first; i <= c.last && c.last > 0; i++ {
				require.NoError(t, log.StoreLog(&raft.Log{Index: i, Term: 2}))
			}
			g := &guardedSnaps{SnapshotStore: files, log: log}
			_, trans := raft.NewInmemTransport("")
			write := func(index, term uint64, ours bool) string {
				sink, err := g.Create(1, index, term, raft.Configuration{}, 1, trans)
				require.NoError(t, err)
				if ours {
					require.NoError(t, Snapshot("state").Persist(sink))
					return sink.ID()
				}
				_, err = sink.Write([]byte("state"))
				require.NoError(t, err)
				require.NoError(t, sink.Close())
				return sink.ID()
			}
			if c.newer != 0 {
				write(c.newer, 2, true)
			}
			id := write(c.index, c.term, c.ours)
			_, r, err := g.Open(id)
			if !c.ok {
				require.ErrorIs(t, err, errOldSnapshot)
				return
			}
			require.NoError(t, err)
			require.NoError(t, r.Close())
			_, r, err = g.Open(id) // to send it to another node
			require.NoError(t, err)
			require.NoError(t, r.Close())
		})
	}
}
