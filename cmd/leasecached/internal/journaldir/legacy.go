package journaldir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/internal/atomicfile"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/shard/consensus"
)

// This file reads stored data of 0.15.0 and earlier. Those releases had no journal, and saved the durable
// values at a clean stop, in the file warmfile.DurableName. If that file exists, it is newer than any
// journal, because later releases delete it before they serve.

// openLegacyFile returns the file with the saved values, or nil if there is none that can be used.
func (c *Config) openLegacyFile() *File {
	file, err := openFile(c.DataDir, warmfile.DurableName)
	if err == nil {
		if err = file.Head.Mark.CheckOwner(c.Owner); err == nil {
			return file
		}
		_ = file.Close() // it was only read
	}
	if !errors.Is(err, fs.ErrNotExist) {
		c.Log.Error("cannot use the saved durable values; those without a backup are lost", "error", err)
		_ = c.removeLegacyFile() // the next start would only log it again
	}
	return nil
}

// importCombined loads the durable values from the beginning of the file of the cached values. It renames
// that file first, so that a start after a crash reads only its durable values.
func (c *Config) importCombined(file *File) (consensus.RecoveredJournal, error) {
	if err := file.Rename(warmfile.DurableName); err != nil {
		return consensus.RecoveredJournal{}, err
	}
	return c.importValues(file), nil
}

// importValues reads saved values into the store. It ignores --warm-restart, because durable values
// cannot have missed an invalidation.
func (c *Config) importValues(file *File) consensus.RecoveredJournal {
	shards, err := c.Store().Load(file.Read, max(0, time.Since(file.Head.At)))
	if err != nil {
		c.Log.Error("only some shards have their saved durable values; the others are lost unless they have a backup",
			"shards", shards, "error", err)
	}
	c.Log.Info("loaded the durable values", "shards", shards)
	own := consensus.NewJournal()
	own.Saved, own.SavedShards = file.Head.Mark.Session, shards
	return consensus.RecoveredJournal{State: consensus.JournalImported, Journal: own, SavedBy: file.Head.Mark}
}

// finishImport waits until the new journal contains the imported values, and then deletes their file.
func (c *Config) finishImport() error {
	err := c.Store().Sync()
	if err == nil {
		err = c.removeLegacyFile()
	}
	if err != nil {
		return fmt.Errorf("cannot move the saved durable values into %s: %w", c.path(), err)
	}
	return nil
}

func (c *Config) removeLegacyFile() error {
	return errors.Join(os.Remove(filepath.Join(c.DataDir, warmfile.DurableName)), atomicfile.SyncDir(c.DataDir))
}
