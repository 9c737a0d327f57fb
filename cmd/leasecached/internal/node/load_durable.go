package node

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/shard"
)

// checkDurableFile fails a start that would throw intact durable values away. It comes before anything is loaded or deleted.
// ifCopied is the setting --copied-durable-values.
func (m *member) checkDurableFile(ifCopied string) error {
	path := filepath.Join(m.dir, warmfile.DurableName)
	file, err := m.openFile(warmfile.DurableName)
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
		return nil // it is damaged, which loadDurableFile logs
	}
	defer file.Close()
	if !file.IsCopy {
		return nil
	}
	if err := m.decideOnCopy(file, ifCopied); err != nil {
		return fmt.Errorf("%s is a copy: %w", path, err)
	}
	return nil
}

// decideOnCopy deletes a copy that is not to be loaded. Only the operator can tell a moved directory from an old backup, because the
// log is a copy too:
//
//	1 A node stops, and its directory is copied. 2 It starts, and a session is deleted. 3 The copy is restored, and has the session.
func (m *member) decideOnCopy(file *savedFile, setting string) error {
	switch setting {
	case "load":
		if err := m.CheckMark(file.head.Mark); err != nil {
			err = fmt.Errorf("cannot load its values, because %w: move the whole directory, or set --copied-durable-values=drop", err)
			return config.UsageError{Err: err}
		}
		m.log.Warn("loading a copy of the durable values; remove --copied-durable-values once this node is ready", "saved_at", file.head.At)
		return nil
	case "drop":
		m.log.Warn("dropping a copy of the durable values, as --copied-durable-values asks", "saved_at", file.head.At)
		return file.Remove()
	}
	alone, err := m.WasAlone()
	if err != nil {
		return err
	}
	if alone {
		err := fmt.Errorf("it was saved at %s. If the directory has only moved, and no node has run on it since then, start once with "+
			"--copied-durable-values=load. If it is a backup, which would revive ended sessions, start once with --copied-durable-values=drop",
			file.head.At.Format(time.RFC3339))
		return config.UsageError{Err: err}
	}
	m.log.Error("cannot use the saved durable values; those without a backup are lost", "error", errCopy)
	return file.Remove()
}

// loadDurableFile takes the session that the file of the cached values names, or 0. It must not join the two files of
// different stops, or this could happen:
//
//  1. A stop fails to replace the durable file of an earlier stop.
//  2. The file of its cached values names the newer session.
//  3. That session revives the old durable values.
func (m *member) loadDurableFile(marked shard.Session) {
	file, err := m.openFile(warmfile.DurableName)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			m.log.Error("cannot use the saved durable values; those without a backup are lost", "error", err)
		}
		return
	}
	defer file.Close()
	if marked == 0 || marked == file.head.Mark.Session {
		_ = m.loadDurable(file) // it has logged the error, and no cached values follow
	}
}

// loadDurable ignores --warm-restart, because these values can miss no invalidation.
func (m *member) loadDurable(file *savedFile) error {
	if err := m.Resume(file.head.Mark); err != nil {
		m.log.Error("cannot use the saved durable values; those without a backup are lost", "error", err)
		return err
	}
	shards, err := m.srv.Host().Backups().Load(file.Read, max(0, time.Since(file.head.At)))
	m.LoadedDurable(shards)
	if err != nil {
		m.log.Error("only some shards have their saved durable values; the others are lost unless they have a backup",
			"shards", shards, "error", err)
		return err
	}
	m.log.Info("loaded the durable values", "shards", shards)
	return nil
}
