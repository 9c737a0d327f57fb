package node

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/storage/journal"
	"github.com/leasecache/leasecache/server/durable"
)

// loadJournal reads the durable values. If the journal is damaged, the only node fails its start, and a member of a cluster
// withholds the journal. So no start loses intact values, or serves older ones.
func (m *member) loadJournal() error {
	file, err := m.openHead()
	if err != nil {
		return m.unusableJournal(err)
	}
	if file == nil {
		return nil
	}
	defer file.Close()
	err = m.readJournal(file)
	if err == nil {
		return nil
	}
	damage := m.unusableJournal(err)
	alone, err := m.WasAlone()
	if err != nil || alone || errors.Is(damage, fs.ErrPermission) {
		return damage
	}
	m.log.Error("the journal is damaged, so this node uses none of its durable values; it gets them back from other nodes, "+
		"and the keys that no other running node has must wait", "error", damage)
	m.damage.Store(new(fmt.Errorf("%w: %w", durable.ErrWithheld, damage)))
	m.durableStore().NoteDisk(m.journalDamage())
	m.Withhold(file.head.Journal, func() {
		m.log.Info("no durable key waits for the damaged journal, so this node begins a new one")
		m.dropJournal()
		m.damage.Store(nil)
		m.durableStore().NoteDisk(nil)
	})
	return nil
}

// openHead returns nil if there is no journal.
func (m *member) openHead() (*savedFile, error) {
	file, err := m.openFile(headName)
	if errors.Is(err, fs.ErrNotExist) {
		hasConfirmed, err := m.journalConfig().HasConfirmed()
		if !hasConfirmed {
			return nil, err
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s is lost or damaged: %w", filepath.Join(m.dir, headName), err)
	}
	if err := m.CheckMark(file.head.Mark); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// unusableJournal adds to an error what an operator can do about it.
func (m *member) unusableJournal(err error) error {
	if errors.Is(err, journal.ErrBehind) {
		return config.UsageError{Err: fmt.Errorf("%w: if no other node has an intact copy, either start once with "+
			"--accept-older-journal, which accepts the older state and brings deleted values back, or delete %s to start without its values", err, m.journalDir())}
	}
	return fmt.Errorf("cannot read the durable values in %s: %w: repair that, or delete this directory to start without them",
		m.journalDir(), err)
}

// journalDamage returns why the journal is withheld, or nil.
func (m *member) journalDamage() error {
	if err := m.damage.Load(); err != nil {
		return *err
	}
	return nil
}

func (m *member) readJournal(file *savedFile) error {
	began, store, own := time.Now(), m.durableStore(), file.head.Journal
	endsCleanly, err := m.journalConfig().Check()
	switch {
	case errors.Is(err, journal.ErrBehind) && m.acceptsOlder:
		m.log.Warn("loading an older state of the durable values; remove --accept-older-journal once this node is ready", "error", err)
	case err != nil:
		return err
	case !endsCleanly:
		m.log.Warn("the journal ends in a torn or damaged write; this node prefers the durable values of other nodes")
	}
	if err := store.ReadJournal(m.readRows); err != nil {
		return err
	}
	if len(store.Declared().Prefixes) == 0 {
		return m.removeJournal()
	}
	if !endsCleanly { // the saved ends may be those of values that the journal has lost
		own.Unclean = true
	} else if err := store.LoadEnds(file.Read); err != nil {
		return fmt.Errorf("%s is damaged: %w", filepath.Join(m.dir, headName), err)
	}
	m.Claim(own)
	m.useJournal(false)
	m.log.Info("loaded the durable values", "memory_bytes", store.Usage().Used, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// readRows is journal.Config.Read. It warns as soon as the values take too much memory, because a container may be killed before
// they are all read.
func (m *member) readRows(visit func(key, value []byte) error) error {
	store, hasWarned := m.durableStore(), false
	return m.journalConfig().Read(func(key, value []byte) error {
		if !hasWarned && store.IsCrowded() {
			hasWarned = true
			m.log.Warn("the durable values in the journal exceed the third of --memory that they may take; this node loads them all, "+
				"so it may need more than --memory, and be killed in a container: raise --memory", "memory", m.memory)
		}
		return visit(key, value)
	})
}
