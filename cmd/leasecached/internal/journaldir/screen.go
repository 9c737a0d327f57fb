package journaldir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/internal/storage/warmfile"
)

// screen looks at the head of a file with durable values, before anything is loaded or deleted. It
// returns an error if going on could throw intact values away, or bring deleted ones back. It calls drop
// if the file is a copy that is not to be loaded.
func (c *Config) screen(dir, name string, drop func() error) error {
	path := filepath.Join(dir, name)
	file, err := openFile(dir, name)
	pathErr, isSystemError := errors.AsType[*fs.PathError](err)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case isSystemError:
		return fmt.Errorf("cannot read %s: %w: make it readable for this user, as with chown, or delete it to start without its values",
			path, pathErr.Err)
	case errors.Is(err, warmfile.ErrFormat):
		return fmt.Errorf("%s: %w: start the release that wrote it, or delete it to start without its values", path, err)
	case err != nil:
		return nil // the file is damaged, which is reported when it is loaded
	}
	defer file.Close()
	if !file.IsCopy {
		return nil
	}
	if err := c.decideOnCopy(file.Head, drop); err != nil {
		return fmt.Errorf("%s is a copy: %w", path, err)
	}
	return nil
}

// decideOnCopy calls drop unless the copied values are to be loaded. Only the operator can tell a moved
// directory from an old backup, because the Raft log is a copy too. Loading a backup would revive values:
//
//  1. A node stops, and its directory is copied.
//  2. The node starts again, and a session is deleted.
//  3. The copy is restored, and still contains the session.
func (c *Config) decideOnCopy(head Head, drop func() error) error {
	switch c.IfCopied {
	case "load":
		if err := head.Mark.CheckOwner(c.Owner); err != nil {
			return DecisionError{fmt.Errorf("cannot load its values, because %w: "+
				"move the whole directory, or set --copied-durable-values=drop", err)}
		}
		c.Log.Warn("loading a copy of the durable values; remove --copied-durable-values once this node is ready", "saved_at", head.At)
		return nil
	case "drop":
		c.Log.Warn("dropping a copy of the durable values, as --copied-durable-values asks", "saved_at", head.At)
		return drop()
	}
	alone, err := c.WasAlone()
	if err != nil {
		return err
	}
	if alone {
		return DecisionError{fmt.Errorf("its node last started or saved it at %s. "+
			"If the directory has only moved, and no node has run on it since then, start once with --copied-durable-values=load. "+
			"If it is a backup, which would revive ended sessions, start once with --copied-durable-values=drop",
			head.At.Format(time.RFC3339))}
	}
	c.Log.Error("cannot use the durable values on the disk; those without a backup are lost", "error", "the file is a copy")
	return drop()
}
