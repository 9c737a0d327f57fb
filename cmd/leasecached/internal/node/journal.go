package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leasecache/leasecache/internal/atomicfile"
	"github.com/leasecache/leasecache/internal/storage/journal"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/shard/consensus"
)

// headName is a file without which the journal does not count. It has the journal's id, and shows whether the directory is a
// copy. Each process writes it anew, so that a restore has to replace it. After a clean stop, it also has the frames of
// durable.Store.SaveEnds, which 0.16.0 ignores.
var headName = filepath.Join(consensus.JournalDir, "HEAD")

func (m *member) durableStore() *durable.Store { return m.srv.Host().Backups().Store() }

func (m *member) journalDir() string { return filepath.Join(m.dir, consensus.JournalDir) }

func (m *member) journalConfig() *journal.Config {
	store := m.durableStore()
	return &journal.Config{Dir: m.journalDir(), NodeMemory: m.memory, Log: m.log, Trouble: store.NoteDisk, Synced: store.NoteSync}
}

// useJournal opens or creates the journal in the background, unless it is in use.
func (m *member) useJournal(isNew bool) {
	config, store := m.journalConfig(), m.durableStore()
	store.UseJournal(durable.Files{
		Memory: config.Memory(),
		Open: func() (durable.Disk, error) {
			if err := m.journalDamage(); err != nil {
				return nil, err
			}
			if isNew {
				return m.createJournal(config)
			}
			own, _ := m.Journal()
			if err := m.writeHead(own, nil); err != nil { // first, because opening hides an unclean end, and outdates the saved ends
				return nil, err
			}
			return config.Open(false)
		},
		Remove: func() {
			isNew = true
			m.dropJournal()
		},
	})
}

func (m *member) createJournal(config *journal.Config) (durable.Disk, error) {
	if err := m.removeJournal(); err != nil {
		return nil, err
	}
	if err := errors.Join(os.Mkdir(config.Dir, 0o700), atomicfile.SyncDir(m.dir)); err != nil {
		return nil, err
	}
	db, err := config.Open(true)
	if err != nil {
		return nil, err
	}
	own, _ := m.Journal()
	if err := m.writeHead(own, nil); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// writeHead replaces the head. more writes the frames that follow the first one, and may be nil.
func (m *member) writeHead(j consensus.Journal, more func(write func([]byte) error) error) error {
	_, mark := m.Journal()
	head := warmHead{Mark: mark, Journal: j}
	return warmfile.Write(m.journalDir(), filepath.Base(headName), func(write func([]byte) error) error {
		if err := head.writeTo(write); err != nil || more == nil {
			return err
		}
		return more(write)
	})
}

// removeJournal begins with the two files by which a journal counts. So a crash leaves neither a part of it that is loaded, nor
// one that looks as if its head was lost.
func (m *member) removeJournal() error {
	for _, name := range []string{journal.ConfirmedName, filepath.Base(headName)} {
		err := os.Remove(filepath.Join(m.journalDir(), name))
		if err == nil {
			err = atomicfile.SyncDir(m.journalDir())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return os.RemoveAll(m.journalDir())
}

// dropJournal removes a journal whose values no shard needs any more.
func (m *member) dropJournal() {
	if err := m.removeJournal(); err != nil {
		m.log.Warn("cannot delete the journal of the durable values, which is no longer needed", "error", err)
	}
}

var errLeaves = errors.New("this node leaves the cluster, so the durable values that no other node has are lost")

// closeJournal follows the stop of the server. If it fails, the next start is like one after a crash.
func (m *member) closeJournal(ctx context.Context, store *durable.Store) {
	if !store.AwaitJournal(ctx) || len(store.Declared().Prefixes) == 0 {
		return
	}
	own, _ := m.Journal()
	becomesClean := own.Unclean && !m.IsResuming()
	if !becomesClean && !store.EndsLag() {
		return
	}
	own.Unclean = own.Unclean && !becomesClean
	if err := m.writeHead(own, store.SaveEnds); err != nil {
		m.log.Warn("cannot complete the journal of the durable values; the next start is like one after a crash", "error", err)
	}
}
