package journaldir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/internal/storage/journal"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/shard/consensus"
)

// DecisionError is an error of [Recover] that only the operator can resolve, with the setting that its
// text names. Starting again without that setting fails again.
type DecisionError struct{ error }

func (e DecisionError) Unwrap() error { return e.error }

// Recover loads the node's durable values into the store, and returns what it has found.
//
// No start may lose intact values, or serve older ones. So if the journal is damaged, Recover fails on
// the only node of a cluster. On any other member it returns [consensus.JournalDamaged], because other
// nodes have copies of the values.
//
// combined is the file of the cached values if it also contains durable ones, as in stored data of
// 0.10.0, and is nil otherwise. Recover leaves it positioned at the cached values.
func Recover(c Config, combined *File) (consensus.RecoveredJournal, error) {
	if err := c.screen(c.DataDir, warmfile.DurableName, c.removeLegacyFile); err != nil {
		return consensus.RecoveredJournal{}, err
	}
	if err := c.screen(c.path(), headName, c.removeJournal); err != nil {
		return consensus.RecoveredJournal{}, err
	}
	if combined != nil && combined.Head.Mark.CheckOwner(c.Owner) == nil {
		return c.importCombined(combined)
	}
	if legacy := c.openLegacyFile(); legacy != nil {
		defer legacy.Close()
		return c.importValues(legacy), nil
	}
	return c.recoverJournal()
}

// noJournal is the result of a start without durable values.
func noJournal() consensus.RecoveredJournal {
	return consensus.RecoveredJournal{State: consensus.JournalAbsent, Journal: consensus.NewJournal()}
}

// recoverJournal is Recover for a directory without values in a legacy format.
func (c *Config) recoverJournal() (consensus.RecoveredJournal, error) {
	head, err := openFile(c.path(), headName)
	if errors.Is(err, fs.ErrNotExist) {
		if hasConfirmed, err := c.rows().HasConfirmed(); !hasConfirmed {
			return noJournal(), c.withAdvice(err)
		}
	}
	if err != nil {
		err = fmt.Errorf("%s is lost or damaged: %w", filepath.Join(c.path(), headName), err)
		return consensus.RecoveredJournal{}, c.withAdvice(err)
	}
	defer head.Close()
	if err := head.Head.Mark.CheckOwner(c.Owner); err != nil {
		return consensus.RecoveredJournal{}, c.withAdvice(err)
	}

	found, err := c.load(head)
	if err == nil {
		return found, nil
	}
	damage := c.withAdvice(err)
	if alone, err := c.WasAlone(); err != nil || alone || errors.Is(damage, fs.ErrPermission) {
		return consensus.RecoveredJournal{}, damage
	}
	c.Log.Error("the journal is damaged, so this node uses none of its durable values; it gets them back from other nodes, "+
		"and the keys that no other running node has must wait", "error", damage)
	damaged := head.Head.Journal
	damaged.Unclean = false // whatever this process confirms goes into a new journal
	return consensus.RecoveredJournal{State: consensus.JournalDamaged, Journal: damaged, Damage: damage}, nil
}

// withAdvice adds to an error what the operator can do about it. It returns nil for nil.
func (c *Config) withAdvice(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, journal.ErrBehind):
		return DecisionError{fmt.Errorf("%w: if no other node has an intact copy, either start once with "+
			"--accept-older-journal, which accepts the older state and brings deleted values back, "+
			"or delete %s to start without its values", err, c.path())}
	}
	return fmt.Errorf("cannot read the durable values in %s: %w: repair that, or delete this directory to start without them",
		c.path(), err)
}

// load checks the journal for damage, and reads its values into the store.
func (c *Config) load(head *File) (consensus.RecoveredJournal, error) {
	start := time.Now()
	endsCleanly, err := c.rows().Check()
	switch {
	case errors.Is(err, journal.ErrBehind) && c.AcceptOlder:
		c.Log.Warn("loading an older state of the durable values; remove --accept-older-journal once this node is ready", "error", err)
	case err != nil:
		return consensus.RecoveredJournal{}, err
	case !endsCleanly:
		c.Log.Warn("the journal ends in a torn or damaged write; this node prefers the durable values of other nodes")
	}
	store := c.Store()
	if err := store.ReadJournal(c.readRows); err != nil {
		return consensus.RecoveredJournal{}, err
	}
	if len(store.Declared().Prefixes) == 0 {
		return noJournal(), c.removeJournal()
	}

	found := consensus.RecoveredJournal{State: consensus.JournalLoaded, Journal: head.Head.Journal}
	if !endsCleanly { // the saved expiry times may belong to values that the journal has lost
		found.Journal.Unclean = true
	} else if err := store.LoadEnds(head.Read); err != nil {
		return consensus.RecoveredJournal{}, fmt.Errorf("%s is damaged: %w", filepath.Join(c.path(), headName), err)
	}
	c.Log.Info("loaded the durable values", "memory_bytes", store.Usage().Used, "took", time.Since(start).Round(time.Millisecond))
	return found, nil
}

// readRows visits the rows of the journal. It warns as soon as the values take too much memory, because
// a container may be killed before they are all read.
func (c *Config) readRows(visit func(key, value []byte) error) error {
	store, hasWarned := c.Store(), false
	return c.rows().Read(func(key, value []byte) error {
		if !hasWarned && store.IsCrowded() {
			hasWarned = true
			c.Log.Warn("the durable values in the journal exceed the third of --memory that they may take; this node loads them all, "+
				"so it may need more than --memory, and be killed in a container: raise --memory", "memory", c.Memory)
		}
		return visit(key, value)
	})
}
