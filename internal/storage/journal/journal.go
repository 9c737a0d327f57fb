// Package journal keeps keys and values in a Pebble database that survives failed writes.
//
// Pebble ends the process after such a failure, but a node must go on serving its cached rows. So a write that fails is repeated
// until it succeeds, and to Pebble a full disk looks like a slow one. The package also finds damage that Pebble
// overlooks, gives the disk space of deleted rows back, and tells its caller how much it may write without filling the disk.
package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/internal/storage/diskbudget"
)

const mebibyte = 1 << 20

// Config describes a journal.
type Config struct {
	Dir        string
	NodeMemory int64 // of which the journal takes a share; see Memory
	Log        *slog.Logger
	// Trouble gets the error of each write that will be repeated, and nil when all of them have succeeded. Any goroutine calls it.
	Trouble func(error)
	// Synced is called after each sync that succeeds. One commit, or an Open, may wait for many of them. Any goroutine calls it.
	Synced func()

	files vfs.FS // for tests
}

func (c *Config) tableSize() int64 { return min(max(c.NodeMemory/64, mebibyte), 32*mebibyte) }

// Memory returns the most that an open journal takes: its two tables in memory, a spare one, and the buffers of its files.
func (c *Config) Memory() int64 { return 3*c.tableSize() + 6*mebibyte }

func (c *Config) fs() vfs.FS {
	if c.files == nil {
		return vfs.Default
	}
	return c.files
}

func (c *Config) path(name string) string { return c.fs().PathJoin(c.Dir, name) }

// options suit a database that only a start reads.
func (c *Config) options(files vfs.FS) *pebble.Options {
	o := &pebble.Options{
		FS: files, Logger: logger{c.Log},
		FormatMajorVersion: pebble.FormatWALSyncChunks, // it tells damage within the log from a torn end
		MemTableSize:       uint64(c.tableSize()), CacheSize: mebibyte, MaxOpenFiles: 100, MaxManifestFileSize: mebibyte,
		L0CompactionThreshold: 8, L0StopWritesThreshold: 64, DisableTableStats: true,
		EventListener: &pebble.EventListener{
			DataCorruption: func(pebble.DataCorruptionInfo) {}, // the default ends the process; the read or compaction fails anyway
			BackgroundError: func(err error) {
				if !errors.Is(err, errClosing) && !errors.Is(err, errNoRoom) {
					c.Log.Error("cannot compact the journal", "error", err.Error()) // without its stack
				}
			},
		},
	}
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	return o
}

func (c *Config) openToRead(files vfs.FS) (*pebble.DB, error) {
	o := c.options(files)
	o.ReadOnly, o.ErrorIfNotExists = true, true
	return pebble.Open(c.Dir, o)
}

// Read visits the keys of a journal that is not open, in their order. It writes nothing, so it works on a full disk.
// It may visit an older state unless Check has succeeded.
func (c *Config) Read(visit func(key, value []byte) error) error {
	db, err := c.openToRead(c.fs())
	if err != nil {
		return err
	}
	it, err := db.NewIter(nil)
	if err != nil {
		return errors.Join(err, db.Close())
	}
	for it.First(); it.Valid() && err == nil; it.Next() {
		err = visit(it.Key(), it.Value())
	}
	return cmp.Or(err, it.Close(), db.Close()) // both may report the same damage
}

// DB is an open journal, for one goroutine.
type DB struct {
	config *Config
	db     *pebble.DB
	files  *patientFS

	commit    uint64        // the number of the last one
	batch     *pebble.Batch // of the next one
	confirmed vfs.File      // see ConfirmedName

	shrinker shrinker
	budget   diskbudget.Budget // the last one that Budget computed
	stallLog loglimit.Limiter
}

// Open opens the journal, or creates it in an empty directory if isNew. From then on, its present state counts as whole.
func (c *Config) Open(isNew bool) (*DB, error) {
	d := &DB{config: c, files: &patientFS{FS: c.fs(), trouble: c.Trouble, synced: c.Synced}}
	o := c.options(d.files)
	o.ErrorIfNotExists, o.ErrorIfExists = !isNew, isNew
	var err error
	if d.db, err = pebble.Open(c.Dir, o); err != nil {
		return nil, err
	}
	if d.confirmed, err = c.fs().OpenReadWrite(c.path(ConfirmedName), vfs.WriteCategoryUnspecified); err != nil {
		return nil, errors.Join(err, d.db.Close())
	}
	if err := d.begin(isNew); err != nil {
		return nil, errors.Join(err, d.confirmed.Close(), d.db.Close())
	}
	d.files.isOpen.Store(true)
	d.shrinker.ctx, d.shrinker.cancel = context.WithCancel(context.Background())
	return d, nil
}

// begin prepares the first commit of this process.
func (d *DB) begin(isNew bool) (err error) {
	if d.commit, err = lastCommit(d.db); err != nil {
		return err
	}
	d.batch = newBatch(d.db, d.commit+1)
	switch {
	case isNew: // the first log of a new database has an older format, which hides damage
		err = d.db.Flush()
	case d.commit == 0: // stored data of 0.16.0: without a number in the tables, their loss would leave no gap
		err = errors.Join(d.Commit(), d.db.Flush())
	}
	if err != nil {
		return err
	}
	return errors.Join(d.noteCommit(), d.confirmed.Sync()) // the file has a higher number if an older state was accepted
}

// noteCommit writes the number of the last commit into its file, without a sync.
func (d *DB) noteCommit() error {
	_, err := d.confirmed.WriteAt([]byte(confirmation{d.commit, *d.files.newestLog.Load()}.line()), 0)
	return err
}

// Set adds to the next commit, as do Delete and DeleteRange. Only a batch with an index could fail.
func (d *DB) Set(key, value []byte) { _ = d.batch.Set(key, value, nil) }

// Delete removes a key.
func (d *DB) Delete(key []byte) { _ = d.batch.Delete(key, nil) }

// DeleteRange removes the keys from one up to, but without, the next.
func (d *DB) DeleteRange(from, next []byte) { _ = d.batch.DeleteRange(from, next, nil) }

// Commit returns when all changes are synced. After a crash, the database has all of them or none.
func (d *DB) Commit() error {
	err := errors.Join(d.batch.Commit(pebble.Sync), d.batch.Close())
	if err == nil {
		d.commit++
		_ = d.noteCommit() // the file may lag
		if d.commit%flushEvery == 0 {
			_, err = d.db.AsyncFlush()
		}
	}
	d.batch = newBatch(d.db, d.commit+1)
	return err
}

// Close drops the changes since the last commit.
func (d *DB) Close() error {
	d.shrinker.cancel()
	d.shrinker.running.Wait()
	d.files.closing.Store(true)
	_ = d.confirmed.Sync() // the file may lag
	return errors.Join(d.batch.Close(), d.db.Close(), d.confirmed.Close())
}

type logger struct{ *slog.Logger }

func (l logger) Infof(format string, a ...any)  { l.Debug(fmt.Sprintf(format, a...)) }
func (l logger) Errorf(format string, a ...any) { l.Error(fmt.Sprintf(format, a...)) }
func (l logger) Fatalf(format string, a ...any) { panic(fmt.Sprintf(format, a...)) }
