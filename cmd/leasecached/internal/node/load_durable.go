package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/cmd/leasecached/internal/journaldir"
	"github.com/leasecache/leasecache/internal/atomicfile"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
)

// checkDurableFiles fails a start that would throw intact durable values away. It comes before anything is loaded or deleted.
// ifCopied is the setting --copied-durable-values.
func (m *member) checkDurableFiles(ifCopied string) error {
	head, err := m.readSavedHead()
	path := filepath.Join(m.dir, warmfile.DurableName)
	drop := func() error { return errors.Join(os.Remove(path), atomicfile.SyncDir(m.dir)) }
	if err := m.checkDurableFile(path, head, err, ifCopied, drop); err != nil {
		return err
	}
	head, err = m.journal.Head()
	return m.checkDurableFile(m.journal.HeadPath(), head, err, ifCopied, m.journal.Remove)
}

// readSavedHead describes the durable values that 0.15.0 has saved, which are stored data.
func (m *member) readSavedHead() (journaldir.Head, error) {
	file, err := m.openFile(warmfile.DurableName)
	if err != nil {
		return journaldir.Head{}, err
	}
	return journaldir.Head{Mark: file.head.Mark, At: file.head.At, IsCopy: file.IsCopy}, file.Close()
}

// checkDurableFile judges a file by its head, or by the error of reading that. It calls drop for a copy that is not to be loaded.
func (m *member) checkDurableFile(path string, head journaldir.Head, err error, ifCopied string, drop func() error) error {
	denied, isOfSystem := errors.AsType[*fs.PathError](err)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case isOfSystem:
		return fmt.Errorf("cannot read %s: %w: make it readable for this user, as with chown, or delete it to start without its values",
			path, denied.Err)
	case errors.Is(err, warmfile.ErrFormat):
		return fmt.Errorf("%s: %w: start the release that wrote it, or delete it to start without its values", path, err)
	case err != nil:
		return nil // it is damaged, which loadDurableValues reports
	}
	if !head.IsCopy {
		return nil
	}
	if err := m.decideOnCopy(head, ifCopied, drop); err != nil {
		return fmt.Errorf("%s is a copy: %w", path, err)
	}
	return nil
}

// decideOnCopy deletes a copy that is not to be loaded. Only the operator can tell a moved directory from an old backup, because the
// log is a copy too:
//
//	1 A node stops, and its directory is copied. 2 It starts, and a session is deleted. 3 The copy is restored, and has the session.
func (m *member) decideOnCopy(head journaldir.Head, setting string, drop func() error) error {
	switch setting {
	case "load":
		if err := m.CheckMark(head.Mark); err != nil {
			err = fmt.Errorf("cannot load its values, because %w: move the whole directory, or set --copied-durable-values=drop", err)
			return config.UsageError{Err: err}
		}
		m.log.Warn("loading a copy of the durable values; remove --copied-durable-values once this node is ready", "saved_at", head.At)
		return nil
	case "drop":
		m.log.Warn("dropping a copy of the durable values, as --copied-durable-values asks", "saved_at", head.At)
		return drop()
	}
	alone, err := m.WasAlone()
	if err != nil {
		return err
	}
	if alone {
		err := fmt.Errorf("its node last started or saved it at %s. "+
			"If the directory has only moved, and no node has run on it since then, start once with --copied-durable-values=load. "+
			"If it is a backup, which would revive ended sessions, start once with --copied-durable-values=drop",
			head.At.Format(time.RFC3339))
		return config.UsageError{Err: err}
	}
	m.log.Error("cannot use the durable values on the disk; those without a backup are lost", "error", errCopy)
	return drop()
}

// loadDurableValues reads the journal, or makes one from the file of 0.15.0. That file is the newer of the two, because this
// release removes it before it serves.
func (m *member) loadDurableValues() error {
	file, err := m.openFile(warmfile.DurableName)
	if err == nil {
		defer file.Close()
		err = m.CheckMark(file.head.Mark)
	}
	switch {
	case err == nil:
		return m.convert(file)
	case !errors.Is(err, fs.ErrNotExist):
		m.log.Error("cannot use the saved durable values; those without a backup are lost", "error", err)
		_ = os.Remove(filepath.Join(m.dir, warmfile.DurableName)) // the next start would only log it again
	}
	return m.journal.Load()
}

// convert moves the saved durable values into a new journal. It ignores --warm-restart, because they can miss no invalidation.
func (m *member) convert(file *savedFile) error {
	store := m.srv.Host().Backups().Store()
	shards, err := store.Load(file.Read, max(0, time.Since(file.head.At)))
	if err != nil {
		m.log.Error("only some shards have their saved durable values; the others are lost unless they have a backup",
			"shards", shards, "error", err)
	}
	own, _ := m.Journal()
	own.Saved, own.SavedShards = file.head.Mark.Session, shards
	m.Claim(own)
	m.journal.Use()
	if err = errors.Join(m.Resume(file.head.Mark), store.Sync()); err == nil {
		err = errors.Join(os.Remove(filepath.Join(m.dir, warmfile.DurableName)), atomicfile.SyncDir(m.dir))
	}
	if err != nil {
		return fmt.Errorf("cannot move the saved durable values into %s: %w", m.journal.Path(), err)
	}
	m.log.Info("loaded the durable values", "shards", shards)
	return nil
}
