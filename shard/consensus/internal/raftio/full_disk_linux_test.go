package raftio

import (
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// A node that only renews sessions can write its log and its snapshots on a full disk, because the log
// has its space from the start, and an old snapshot makes room for the next one.
func TestALogOnAFullDiskGoesOn(t *testing.T) {
	full := netlab.NewDisk(t, 16<<20)
	d, err := OpenDisk(full.Dir, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	defer d.Close()
	var renew control.Renew
	for id := range shard.Session(5) {
		renew.Renewals = append(renew.Renewals, control.Renewal{Session: 1_000_000 + id, Seq: 1_000_000})
	}
	data, state := control.Encode(renew), make([]byte, 32<<10)
	snapshot := func(index uint64) error {
		_, trans := raft.NewInmemTransport("")
		sink, err := d.snaps.Create(1, index, 1, raft.Configuration{}, 1, trans)
		if err != nil {
			return err
		}
		return Snapshot(state).Persist(sink)
	}
	require.NoError(t, snapshot(1))
	require.NoError(t, snapshot(2))
	full.Fill(0)
	const late = 4 * 60 // raft looks for work once a minute
	for index, last := uint64(1), uint64(0); index < 4*snapshotEvery+retained; index++ {
		require.NoError(t, d.log.StoreLog(&raft.Log{Index: index, Term: 1, Data: data, AppendedAt: time.Now()}))
		if index < last+snapshotEvery+late {
			continue
		}
		last = index
		if err := snapshot(index); err != nil {
			require.ErrorContains(t, err, "no space left")
			require.NoError(t, snapshot(index), "the older one was removed")
		}
		if index > retained {
			first, err := d.log.FirstIndex()
			require.NoError(t, err)
			require.NoError(t, d.log.DeleteRange(first, index-retained))
		}
	}
	complete, err := d.snaps.List()
	require.NoError(t, err)
	require.NotEmpty(t, complete)
	require.Greater(t, complete[0].Index, uint64(3*snapshotEvery))
}

// On a small disk the log leaves half of the space to other files. When all is used, an entry that
// could not be written can be repeated until there is space, and the log is whole.
func TestALogIsWholeAfterAFullDisk(t *testing.T) {
	small := netlab.NewDisk(t, 1<<20)
	d, err := OpenDisk(small.Dir, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	small.Fill(0)
	last := uint64(0)
	store := func() error {
		err := d.log.StoreLog(&raft.Log{Index: last + 1, Term: 1, Data: make([]byte, 500)})
		if err == nil {
			last++
		}
		return err
	}
	for err == nil {
		err = store()
	}
	for range 3 {
		require.ErrorIs(t, store(), syscall.ENOSPC)
	}
	small.Free()
	for range 100 {
		require.NoError(t, store())
	}
	require.NoError(t, d.Close())
	d, err = OpenDisk(small.Dir, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	defer d.Close()
	require.NoError(t, d.log.check())
	end, err := d.log.LastIndex()
	require.NoError(t, err)
	require.Equal(t, last, end)
}
