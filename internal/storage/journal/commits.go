package journal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble opens an older state without an error if a log is missing, cut or damaged, and also if its manifest is. To find that,
// commits have consecutive numbers, which stand in three places:
//
//   - Each batch begins with its number, as data that only the log keeps.
//   - Each batch stores its number under numberKey, so the tables show the last commit that has reached them.
//   - After its sync, a commit writes its number into the file ConfirmedName, and does not sync that. After a power failure the
//     file may lag, but it is never ahead of an intact journal.
//
// A journal is whole if its logs continue its tables without a gap, at least up to the number in that file.
// Stored data of 0.16.0 has commits without numbers. They do not count as a gap.

// ErrBehind is wrapped by the error of Check if the journal would open in an older state than it has confirmed.
var ErrBehind = errors.New("the journal lacks changes that it has confirmed")

// ConfirmedName is the file with the number of the last commit.
const ConfirmedName = "COMMITS"

// numberKey and afterNumberKey bound the range key that stores the number of the last commit.
// Read skips range keys, so its callers see only their own rows.
var numberKey, afterNumberKey = []byte("\xff\xff\xff\xff"), []byte("\xff\xff\xff\xff\x00")

// flushEvery is the number of commits after which the memtable is flushed, even if it is not full.
// Each commit adds a range key, and a flush decodes all of them at once, at about 1.5 kB each. A
// memtable full of small commits would take over 100 MiB to flush, which Config.Memory does not cover.
const flushEvery = 4096

// newBatch returns the batch for the commit with a number.
func newBatch(db *pebble.DB, commit uint64) *pebble.Batch {
	batch, number := db.NewBatch(), binary.BigEndian.AppendUint64(nil, commit)
	_ = batch.LogData(number, nil) // only a batch with an index could fail
	_ = batch.RangeKeySet(numberKey, afterNumberKey, nil, number, nil)
	return batch
}

// parseNumber decodes the number of a commit, and returns 0 for anything else.
func parseNumber(b []byte) uint64 {
	if len(b) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// lastCommit returns the number of the newest commit that a database has, or 0.
func lastCommit(db *pebble.DB) (uint64, error) {
	it, err := db.NewIter(&pebble.IterOptions{KeyTypes: pebble.IterKeyTypeRangesOnly})
	if err != nil {
		return 0, err
	}
	var commit uint64
	if it.First() {
		commit = parseNumber(it.RangeKeys()[0].Value)
	}
	return commit, it.Close()
}

// confirmation is the content of the file ConfirmedName.
type confirmation struct {
	commit uint64
	log    string // the name of the file that has taken the commit
}

// line returns the confirmation with its checksum. Its length never changes, so that it can overwrite the one before.
func (c confirmation) line() string {
	text := fmt.Sprintf("%20d %24s", c.commit, c.log)
	return fmt.Sprintf("%s %016x\n", text, xxhash.Sum64String(text))
}

// readConfirmation reads the file with the last confirmed commit. It returns the zero confirmation if the file is missing or damaged,
// as it may be after a power failure.
func (c *Config) readConfirmation() (confirmation, error) {
	text, err := c.readFile(c.path(ConfirmedName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return confirmation{}, err
	}
	var read confirmation
	_, _ = fmt.Sscan(string(text), &read.commit, &read.log) // the checksum finds an error
	if !strings.HasPrefix(string(text), read.line()) {
		return confirmation{}, nil
	}
	return read, nil
}

// HasConfirmed reports whether the directory has a journal that is known to have confirmed a commit.
func (c *Config) HasConfirmed() (bool, error) {
	confirmed, err := c.readConfirmation()
	return confirmed.commit > 0, err
}

// Check examines a journal that is not open, and writes nothing. Its error wraps ErrBehind if the journal is known to lack commits.
// endsCleanly is false if the newest log ends in a torn or damaged record, which may have been confirmed just before a power failure.
func (c *Config) Check() (endsCleanly bool, err error) {
	manifest, err := c.checkManifest()
	if err != nil {
		return false, err
	}
	last, err := c.lastCommitInTables()
	if err != nil {
		return false, fmt.Errorf("%s or one of its tables is lost or damaged: %w", manifest, err)
	}
	logs, err := c.readLogs()
	if err != nil {
		return false, err
	}
	for _, log := range logs {
		for _, note := range log.notes {
			commit := parseNumber(note)
			if commit > last+1 {
				return false, fmt.Errorf("%w: commit %d follows commit %d, because %s is damaged, or a log before %s is lost or damaged",
					ErrBehind, commit, last, manifest, log.path)
			}
			last = max(last, commit)
		}
		endsCleanly = log.endsCleanly
	}
	confirmed, err := c.readConfirmation()
	if err != nil {
		return false, err
	}
	if last < confirmed.commit {
		return false, fmt.Errorf("%w: it ends with commit %d of %d, because %s is lost or damaged, or else %s",
			ErrBehind, last, confirmed.commit, c.path(confirmed.log), manifest)
	}
	return endsCleanly, nil
}

// checkManifest returns the path of the manifest. It finds damage there without the numbers of commits, so also in a journal of 0.16.0.
func (c *Config) checkManifest() (path string, err error) {
	found, err := pebble.Peek(c.Dir, c.fs())
	if err != nil {
		return "", err
	}
	if !found.Exists {
		return "", errors.New("the file marker.manifest, which names the manifest, is lost")
	}
	manifest, err := c.readFile(found.ManifestFilename)
	if err == nil && hasHole(manifest) {
		err = fmt.Errorf("%w: %s is damaged", ErrBehind, found.ManifestFilename)
	}
	return found.ManifestFilename, err
}

func (c *Config) lastCommitInTables() (uint64, error) {
	db, err := c.openToRead(withoutLogs{c.fs()})
	if err != nil {
		return 0, err
	}
	commit, err := lastCommit(db)
	return commit, cmp.Or(err, db.Close())
}

// withoutLogs hides the logs of a directory from Pebble.
type withoutLogs struct{ vfs.FS }

func (w withoutLogs) List(dir string) ([]string, error) {
	names, err := w.FS.List(dir)
	return slices.DeleteFunc(names, isLogName), err
}

func (c *Config) readFile(path string) ([]byte, error) {
	f, err := c.fs().Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}
