// Package journaldir owns the directory with a node's journal of durable values: it loads, opens, creates, closes and removes it.
//
// The packages around it have one job each. Package journal keeps rows in Pebble, a durable.Store decides which rows, and
// a consensus.Node names the journal to the cluster.
package journaldir

import (
	"context"
	"errors"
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

// Config describes the node that has the journal.
type Config struct {
	DataDir      string
	Memory       int64 // --memory
	AcceptsOlder bool  // --accept-older-journal
	Node         *consensus.Node
	Log          *slog.Logger
}

// Dir is the journal's directory. It implements durable.Files.
type Dir struct {
	config   Config
	store    *durable.Store
	rows     journal.Config
	isLoaded bool                  // the store has the values of the files, so Open keeps them
	damage   atomic.Pointer[error] // why the journal is withheld
}

// New returns the directory of a node's journal, which need not exist. Only Head and Remove work before SetStore.
func New(config Config) *Dir {
	path := filepath.Join(config.DataDir, consensus.JournalDir)
	return &Dir{config: config, rows: journal.Config{Dir: path, NodeMemory: config.Memory, Log: config.Log}}
}

// SetStore sets the store whose values the journal keeps.
func (d *Dir) SetStore(store *durable.Store) {
	d.store = store
	d.rows.Trouble = store.NoteDisk
	d.rows.Synced = store.NoteSync
}

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.rows.Dir }

// Use lets the store open the journal in the background, unless it has done so.
func (d *Dir) Use() { d.store.UseJournal(d) }

// Memory returns the most memory that the open journal takes.
func (d *Dir) Memory() int64 { return d.rows.Memory() }

// Open opens the journal that Load has read, or else creates an empty one. It fails while a damaged journal is withheld.
func (d *Dir) Open() (durable.Disk, error) {
	if damage := d.damage.Load(); damage != nil {
		return nil, *damage
	}
	if !d.isLoaded {
		return d.create()
	}
	own, _ := d.config.Node.Journal()
	if err := d.writeHead(own, nil); err != nil { // first, because opening hides an unclean end, and outdates the saved ends
		return nil, err
	}
	return d.rows.Open(false)
}

// create replaces whatever the directory has by an empty journal.
func (d *Dir) create() (durable.Disk, error) {
	if err := d.Remove(); err != nil {
		return nil, err
	}
	if err := errors.Join(os.Mkdir(d.Path(), 0o700), atomicfile.SyncDir(d.config.DataDir)); err != nil {
		return nil, err
	}
	db, err := d.rows.Open(true)
	if err != nil {
		return nil, err
	}
	own, _ := d.config.Node.Journal()
	if err := d.writeHead(own, nil); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// Remove deletes the journal, which must not be open. It begins with the two files by which a journal counts. So a crash leaves
// neither a part of it that is loaded, nor one that looks as if its head was lost.
func (d *Dir) Remove() error {
	d.isLoaded = false
	for _, name := range []string{journal.ConfirmedName, headName} {
		err := os.Remove(filepath.Join(d.Path(), name))
		if err == nil {
			err = atomicfile.SyncDir(d.Path())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return os.RemoveAll(d.Path())
}

// Discard removes a journal whose values no shard needs any more. It only logs a failure, because Open repeats the removal.
func (d *Dir) Discard() {
	if err := d.Remove(); err != nil {
		d.config.Log.Warn("cannot delete the journal of the durable values, which is no longer needed", "error", err)
	}
}

// Close waits until the stopped store has written its last changes, and then completes the head. If that fails, the next start is
// like one after a crash.
func (d *Dir) Close(ctx context.Context) {
	if !d.store.AwaitJournal(ctx) || len(d.store.Declared().Prefixes) == 0 {
		return
	}
	own, _ := d.config.Node.Journal()
	becomesClean := own.Unclean && !d.config.Node.IsResuming()
	if !becomesClean && !d.store.EndsLag() {
		return
	}
	own.Unclean = own.Unclean && !becomesClean
	if err := d.writeHead(own, d.store.SaveEnds); err != nil {
		d.config.Log.Warn("cannot complete the journal of the durable values; the next start is like one after a crash", "error", err)
	}
}
