// Package journaldir manages the directory that contains a node's journal of durable values.
//
// A start calls [Recover], which loads the values and returns what it has found. That result goes to
// the consensus.Node, which tells the cluster about it, and to [Open], which returns the [Dir] through
// which a durable.Store writes the journal from then on. The rows themselves are kept in Pebble by
// package journal.
package journaldir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/leasecache/leasecache/internal/atomicfile"
	"github.com/leasecache/leasecache/internal/storage/journal"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/shard/consensus"
)

// Config describes the node that owns the journal.
type Config struct {
	DataDir     string
	Memory      int64  // --memory
	AcceptOlder bool   // --accept-older-journal
	IfCopied    string // --copied-durable-values: "load", "drop", or anything else if it is not set

	// Owner identifies the data directory. Values that another directory has written are not loaded.
	Owner consensus.Mark
	// WasAlone reports whether the node was the only member of its cluster, so that no other node can
	// have its values.
	WasAlone func() (bool, error)
	// Store returns the node's durable store, and creates it on the first call. It is called only if
	// there are durable values or prefixes, because the store takes memory and slows every command down.
	Store func() *durable.Store
	Log   *slog.Logger
}

// path returns the path of the journal's directory.
func (c *Config) path() string { return filepath.Join(c.DataDir, consensus.JournalDir) }

// rows returns the configuration of the Pebble database in the journal's directory.
func (c *Config) rows() *journal.Config {
	return &journal.Config{
		Dir: c.path(), NodeMemory: c.Memory, Log: c.Log,
		Trouble: func(err error) { c.Store().NoteDisk(err) },
		Synced:  func() { c.Store().NoteSync() },
	}
}

// removeJournal deletes the journal, which must not be open. It first deletes the two files that make a
// journal count. So a crash leaves neither a partial journal that is loaded, nor one that looks as if
// its head was lost.
func (c *Config) removeJournal() error {
	for _, name := range []string{journal.ConfirmedName, headName} {
		err := os.Remove(filepath.Join(c.path(), name))
		if err == nil {
			err = atomicfile.SyncDir(c.path())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return os.RemoveAll(c.path())
}

// Dir is the journal's directory after its recovery. It implements [durable.Files].
type Dir struct {
	config Config
	found  consensus.RecoveredJournal
	// isDiscarded is set once the journal that Recover found is no longer wanted. It is the only state
	// that changes.
	isDiscarded atomic.Bool
}

// Open acts on the result of [Recover]. If values were loaded, it starts writing the journal. If the
// journal is damaged, the store refuses changes until [Dir.DiscardDamaged].
func Open(c Config, found consensus.RecoveredJournal) (*Dir, error) {
	d := &Dir{config: c, found: found}
	switch found.State {
	case consensus.JournalLoaded:
		d.Use()
	case consensus.JournalDamaged:
		c.Store().NoteDisk(d.damage())
	case consensus.JournalImported:
		d.Use()
		if err := c.finishImport(); err != nil {
			return nil, err
		}
	}
	return d, nil
}

func (d *Dir) damage() error { return fmt.Errorf("%w: %w", durable.ErrWithheld, d.found.Damage) }

// Use lets the store open the journal in the background, unless it has already done so.
func (d *Dir) Use() { d.config.Store().UseJournal(d) }

// Memory returns the most memory that the open journal takes.
func (d *Dir) Memory() int64 { return d.config.rows().Memory() }

// Open opens the journal whose values were loaded, or else creates an empty one. It fails while a
// damaged journal is being kept.
func (d *Dir) Open() (durable.Disk, error) {
	state := d.found.State
	if d.isDiscarded.Load() {
		state = consensus.JournalAbsent
	}
	switch state {
	case consensus.JournalDamaged:
		return nil, d.damage()
	case consensus.JournalLoaded:
		// The head is written first, because opening hides an unclean end and outdates the saved expiry times.
		if err := d.config.writeHead(d.found.Journal, nil); err != nil {
			return nil, err
		}
		return d.config.rows().Open(false)
	}
	return d.create()
}

// create replaces whatever the directory contains by an empty journal.
func (d *Dir) create() (durable.Disk, error) {
	c := &d.config
	if err := c.removeJournal(); err != nil {
		return nil, err
	}
	if err := errors.Join(os.Mkdir(c.path(), 0o700), atomicfile.SyncDir(c.DataDir)); err != nil {
		return nil, err
	}
	db, err := c.rows().Open(true)
	if err != nil {
		return nil, err
	}
	if err := c.writeHead(d.found.Journal, nil); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// Discard removes a journal whose values no shard needs any more. It only logs a failure, because the
// next [Dir.Open] repeats the removal.
func (d *Dir) Discard() {
	if err := d.config.removeJournal(); err != nil {
		d.config.Log.Warn("cannot delete the journal of the durable values, which is no longer needed", "error", err)
	}
	d.isDiscarded.Store(true)
}

// DiscardDamaged removes the damaged journal that Recover found, and lets the store accept changes again.
func (d *Dir) DiscardDamaged() {
	d.config.Log.Info("no durable key waits for the damaged journal, so this node begins a new one")
	d.Discard()
	d.config.Store().NoteDisk(nil)
}

// Close waits until the stopped store has written its last changes, and then records the clean stop in
// the head. If that fails, the next start is like one after a crash.
//
// isResuming says that the process has not yet taken over the sessions of the loaded values. An unclean
// journal then stays marked as such, because the next process still has to compare it with the other copies.
func (d *Dir) Close(ctx context.Context, isResuming bool) {
	store := d.config.Store()
	if !store.AwaitJournal(ctx) || len(store.Declared().Prefixes) == 0 {
		return
	}
	own := d.found.Journal
	own.Unclean = own.Unclean && isResuming
	if own == d.found.Journal && !store.EndsLag() {
		return
	}
	if err := d.config.writeHead(own, store.SaveEnds); err != nil {
		d.config.Log.Warn("cannot complete the journal of the durable values; the next start is like one after a crash", "error", err)
	}
}
