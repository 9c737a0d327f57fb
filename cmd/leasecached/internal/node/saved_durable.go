package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/server/durable"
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
	if m.HasLastCopies() {
		ctx = context.WithoutCancel(ctx)
	}
	var written atomic.Int64
	stopLogging := m.logProgress(&written, store.Usage().Used)
	defer stopLogging()
	head.Durable = true
	return warmfile.WriteInPlace(m.dir, warmfile.DurableName, func(write func([]byte) error) error {
		if err := head.writeTo(write); err != nil {
			return err
		}
		m.KeepSession(head.Mark)
		complete, err := store.Save(ctx, func(frame []byte) error {
			defer written.Add(int64(len(frame)))
			return write(frame)
		})
		if err == nil && !complete {
			return errors.New("the time was over before the last shard; increase --drain-timeout")
		}
		return err
	})
}

const progressEvery = 2 * time.Second

// logProgress has its own goroutine, so that it also reports a disk that hangs.
func (m *member) logProgress(written *atomic.Int64, memory int64) (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(progressEvery):
				m.log.Info("still saving the durable values; SIGKILL or ctrl-C loses the rest",
					"written_bytes", written.Load(), "memory_bytes", memory)
			}
		}
	}()
	return func() { close(done) }
}

// awaitLastCopies runs beside a stop. It reports whether the node has had the last copies of durable values, and then returns only
// after their save.
func (m *member) awaitLastCopies() bool {
	if !m.HasDurable() {
		return false
	}
	<-m.drained
	if !m.HasLastCopies() {
		return false
	}
	<-m.savedDurable
	return true
}

// removeDurableFile is for a file whose session has ended. It only frees the disk, so it ignores an error.
func (m *member) removeDurableFile() {
	m.durableRemoved.Do(func() { _ = os.Remove(filepath.Join(m.dir, warmfile.DurableName)) })
}
