package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/internal/atomicfile"
	"github.com/leasecache/leasecache/internal/storage/journal"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/shard/consensus"
)

// headName is a file without which the journal does not count. It has the journal's id, and shows whether the directory is a
// copy. Each process writes it anew, so that a restore has to replace it.
var headName = filepath.Join(consensus.JournalDir, "HEAD")

func (m *member) durableStore() *durable.Store { return m.srv.Host().Backups().Store() }

func (m *member) journalConfig() *journal.Config {
	return &journal.Config{
		Dir: filepath.Join(m.dir, consensus.JournalDir), NodeMemory: m.memory, Log: m.log, Trouble: m.durableStore().NoteDisk,
	}
}

// loadJournal fails a start that would lose intact values, or serve older ones.
func (m *member) loadJournal() error {
	file, err := m.openFile(headName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = errors.Join(m.readJournal(file.head), file.Close())
	}
	if err != nil {
		return fmt.Errorf("cannot read the durable values in %s: %w: repair that, or delete this directory to start without them",
			filepath.Join(m.dir, consensus.JournalDir), err)
	}
	return nil
}

func (m *member) readJournal(head warmHead) error {
	if err := m.CheckMark(head.Mark); err != nil {
		return err
	}
	began, store, config := time.Now(), m.durableStore(), m.journalConfig()
	if err := store.ReadJournal(config.Read); err != nil {
		return err
	}
	if len(store.Declared().Prefixes) == 0 {
		return m.removeJournal()
	}
	isClean, err := config.EndsCleanly()
	if err != nil {
		return err
	}
	if !isClean {
		m.log.Warn("the journal ends in a torn or damaged write; this node prefers the durable values of other nodes")
		head.Journal.Unclean = true
	}
	m.Claim(head.Journal)
	m.useJournal(false)
	m.log.Info("loaded the durable values", "memory_bytes", store.Usage().Used, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// useJournal opens or creates the journal in the background, unless it is in use.
func (m *member) useJournal(isNew bool) {
	config := m.journalConfig()
	m.durableStore().UseJournal(durable.Files{
		Memory: config.Memory(),
		Open: func() (durable.Disk, error) {
			if isNew {
				return m.createJournal(config)
			}
			own, _ := m.Journal()
			if err := m.writeHead(own); err != nil { // first, because opening hides an unclean end
				return nil, err
			}
			return config.Open(false)
		},
		Remove: func() {
			isNew = true
			if err := m.removeJournal(); err != nil {
				m.log.Warn("cannot delete the journal of the durable values, which is no longer needed", "error", err)
			}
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
	if err := m.writeHead(own); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

func (m *member) writeHead(j consensus.Journal) error {
	_, mark := m.Journal()
	head := warmHead{Mark: mark, Journal: j}
	return warmfile.Write(filepath.Join(m.dir, consensus.JournalDir), filepath.Base(headName), head.writeTo)
}

// removeJournal begins with the head, so that a crash leaves no part of a journal that counts.
func (m *member) removeJournal() error {
	dir := filepath.Join(m.dir, consensus.JournalDir)
	err := os.Remove(filepath.Join(m.dir, headName))
	if err == nil {
		err = atomicfile.SyncDir(dir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(dir)
}

var errLeaves = errors.New("this node leaves the cluster, so the durable values that no other node has are lost")

// closeJournal follows the stop of the server. If it fails, the next start is like one after a crash.
func (m *member) closeJournal(ctx context.Context, store *durable.Store) {
	own, _ := m.Journal()
	if store.AwaitJournal(ctx) && own.Unclean && !m.IsResuming() && len(store.Declared().Prefixes) > 0 {
		own.Unclean = false
		_ = m.writeHead(own) // otherwise the next process prefers other nodes too
	}
}
