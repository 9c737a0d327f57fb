package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/shard"
)

// Durable values have a file of their own. A stop writes it before that of the cached values, and a start leaves it, so that
// the next start finds it if this one is killed. Its values count only while the session in its mark is live in the log:
//
//	1 A node starts with the file, and serves. 2 A session is deleted. 3 The node crashes, and finds the file again.

var errLeaves = errors.New("this node leaves the cluster, so it does not save them")

// saveDurable returns an error if values are lost that have no other copy. mayResume is false if no process can use the file.
func (m *member) saveDurable(ctx context.Context, store *durable.Store, head warmHead, mayResume bool) error {
	if m.IsResuming() { // the file is still the newest
		m.KeepSession(head.Mark)
		return nil
	}
	m.removeDurableFile()
	if store == nil || len(store.Declared().Prefixes) == 0 {
		return nil
	}
	err := errLeaves
	if mayResume {
		err = m.writeDurable(ctx, store, head)
	}
	switch {
	case err == nil:
		m.log.Info("saved the durable values", "memory_bytes", store.Usage().Used)
	case m.HasLastCopies() && store.Usage().Used > 0:
		return fmt.Errorf("cannot save the durable values, which are lost unless another node has saved them: %w", err)
	case mayResume:
		m.log.Warn("cannot save the durable values; other nodes have copies of them", "error", err)
	}
	return nil
}

// writeDurable keeps a file that has only the first shards.
func (m *member) writeDurable(ctx context.Context, store *durable.Store, head warmHead) error {
	head.Durable = true
	complete := false
	err := m.writeFile(warmfile.DurableName, head, func(write func([]byte) error) (err error) {
		complete, err = store.Save(ctx, write)
		return err
	})
	if err != nil {
		return err
	}
	m.KeepSession(head.Mark)
	if !complete {
		return errors.New("the time was over before the last shard; increase --drain-timeout")
	}
	return nil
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

// removeDurableFile is for a file whose session has ended. It only frees the disk, so it ignores an error.
func (m *member) removeDurableFile() {
	m.durableRemoved.Do(func() { _ = os.Remove(filepath.Join(m.dir, warmfile.DurableName)) })
}
