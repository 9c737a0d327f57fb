package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/cmd/leasecached/internal/journaldir"
	"github.com/leasecache/leasecache/internal/atomicfile"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard"
)

// durableName is a file with the durable prefixes, one in each line. A node that starts needs them before it can read its log.
const durableName = "durable"

// recoverDurableValues loads the durable values, and passes what it has found to the cluster and to the
// journal. cached is the open file of the cached values, or nil.
func (m *member) recoverDurableValues(cfg *config.Config, cached *savedFile) error {
	c := journaldir.Config{
		DataDir: m.dir, Memory: cfg.Memory, AcceptOlder: cfg.AcceptOlderJournal, IfCopied: cfg.CopiedDurable,
		Owner: m.DirectoryMark(), WasAlone: m.WasAlone, Store: m.srv.Host().Backups().Store, Log: m.log,
	}
	var combined *journaldir.File
	if cached != nil && cached.head.Durable {
		combined = &journaldir.File{Reader: cached.Reader, Head: journaldir.Head{Mark: cached.head.Mark, At: cached.head.At}}
	}
	found, err := journaldir.Recover(c, combined)
	if errors.As(err, new(journaldir.DecisionError)) {
		return config.UsageError{Err: err}
	}
	if err != nil {
		return err
	}
	if m.journal, err = journaldir.Open(c, found); err != nil {
		return err
	}
	m.UseBackups(m.newBackupHost(), found)
	return nil
}

// backupHost adapts a server to consensus.Backups.
type backupHost struct {
	server.Backups
	journal *journaldir.Dir
	path    string
	log     *slog.Logger

	newest  atomic.Pointer[shard.Prefixes]
	writing sync.Mutex
}

func (m *member) newBackupHost() *backupHost {
	h := &backupHost{Backups: m.srv.Host().Backups(), journal: m.journal, path: filepath.Join(m.dir, durableName), log: m.log}
	if text, err := os.ReadFile(h.path); err == nil {
		h.Expect(strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }))
	}
	return h
}

func (h *backupHost) Declare(s shard.Session, ttl time.Duration, d shard.Declaration) {
	if len(d.Prefixes) > 0 {
		h.journal.Use()
	}
	h.Backups.Declare(s, ttl, d)
	h.newest.Store(&d.Prefixes)
	go h.writePrefixes() // the caller renews the session, so it must not wait for a disk
}

func (h *backupHost) DiscardDamagedJournal() { h.journal.DiscardDamaged() }

func (h *backupHost) writePrefixes() {
	h.writing.Lock()
	defer h.writing.Unlock()
	text := strings.Join(*h.newest.Load(), "\n")
	if err := atomicfile.Write(h.path, []byte(text), atomicfile.Options{TempSuffix: ".tmp"}); err != nil {
		h.log.Warn("cannot note the durable prefixes; after a restart, their reads do not wait for this node's first session", "error", err)
	}
}
