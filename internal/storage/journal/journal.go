// Package journal keeps keys and values in a Pebble database that survives failed writes.
//
// Pebble ends the process after such a failure, but a node must go on serving its cached rows. So a write that fails is repeated
// until it succeeds, and to Pebble a full disk looks like a slow one.
package journal

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const mebibyte = 1 << 20

// Config describes a journal.
type Config struct {
	Dir        string
	NodeMemory int64 // of which the journal takes a share; see Memory
	Log        *slog.Logger
	// Trouble gets the error of each write that will be repeated, and nil when all of them have succeeded. Any goroutine calls it.
	Trouble func(error)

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

// options suit a database that only a start reads.
func (c *Config) options() *pebble.Options {
	o := &pebble.Options{
		FS: c.fs(), Logger: logger{c.Log},
		FormatMajorVersion: pebble.FormatWALSyncChunks, // it tells damage within the log from a torn end
		MemTableSize:       uint64(c.tableSize()), CacheSize: mebibyte, MaxOpenFiles: 100,
		L0CompactionThreshold: 8, L0StopWritesThreshold: 64, DisableTableStats: true,
		EventListener: &pebble.EventListener{
			DataCorruption: func(pebble.DataCorruptionInfo) {}, // the default ends the process; the read or compaction fails anyway
			BackgroundError: func(err error) {
				if !errors.Is(err, errClosing) {
					c.Log.Error("cannot compact the journal", "error", err.Error()) // without its stack
				}
			},
		},
	}
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	return o
}

// Read visits the keys of a journal that is not open, in their order. It writes nothing, so it works on a full disk.
func (c *Config) Read(visit func(key, value []byte) error) error {
	o := c.options()
	o.ReadOnly, o.ErrorIfNotExists = true, true
	db, err := pebble.Open(c.Dir, o)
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
	db    *pebble.DB
	batch *pebble.Batch
	files *patientFS
}

// Open opens the journal, or creates it in an empty directory if isNew.
func (c *Config) Open(isNew bool) (*DB, error) {
	o := c.options()
	files := &patientFS{FS: o.FS, trouble: c.Trouble}
	o.FS, o.ErrorIfNotExists, o.ErrorIfExists = files, !isNew, isNew
	db, err := pebble.Open(c.Dir, o)
	if err != nil {
		return nil, err
	}
	if isNew {
		if err := db.Flush(); err != nil { // the first log of a new database has an older format, which hides damage
			return nil, errors.Join(err, db.Close())
		}
	}
	return &DB{db, db.NewBatch(), files}, nil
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
	d.batch = d.db.NewBatch()
	return err
}

// Close drops the changes since the last commit.
func (d *DB) Close() error {
	d.files.closing.Store(true)
	return errors.Join(d.batch.Close(), d.db.Close())
}

type logger struct{ *slog.Logger }

func (l logger) Infof(format string, a ...any)  { l.Debug(fmt.Sprintf(format, a...)) }
func (l logger) Errorf(format string, a ...any) { l.Error(fmt.Sprintf(format, a...)) }
func (l logger) Fatalf(format string, a ...any) { panic(fmt.Sprintf(format, a...)) }
