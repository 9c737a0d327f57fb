package journaldir

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/storage/journal"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/server/durable"
)

// Load reads the durable values into the store, if there is a journal. If the journal is damaged, the only node fails its start,
// and a member of a cluster withholds the journal. So no start loses intact values, or serves older ones.
func (d *Dir) Load() error {
	head, rest, err := d.openHead()
	if errors.Is(err, fs.ErrNotExist) {
		hasConfirmed, err := d.rows.HasConfirmed()
		if !hasConfirmed {
			return d.explain(err)
		}
	}
	if err != nil {
		return d.explain(fmt.Errorf("%s is lost or damaged: %w", d.HeadPath(), err))
	}
	defer rest.Close()
	if err := d.config.Node.CheckMark(head.Mark); err != nil {
		return d.explain(err)
	}
	damage := d.explain(d.read(head, rest))
	if damage == nil {
		return nil
	}
	alone, err := d.config.Node.WasAlone()
	if err != nil || alone || errors.Is(damage, fs.ErrPermission) {
		return damage
	}
	d.withhold(head, damage)
	return nil
}

// withhold keeps a damaged journal on the disk, but out of use, until no durable key waits for it.
func (d *Dir) withhold(head Head, damage error) {
	d.config.Log.Error("the journal is damaged, so this node uses none of its durable values; it gets them back from other nodes, "+
		"and the keys that no other running node has must wait", "error", damage)
	withheld := fmt.Errorf("%w: %w", durable.ErrWithheld, damage)
	d.damage.Store(&withheld)
	d.store.NoteDisk(withheld)
	d.config.Node.Withhold(head.Journal, func() {
		d.config.Log.Info("no durable key waits for the damaged journal, so this node begins a new one")
		d.Discard()
		d.damage.Store(nil)
		d.store.NoteDisk(nil)
	})
}

// explain adds to an error what an operator can do about it. It returns nil for nil.
func (d *Dir) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, journal.ErrBehind):
		return config.UsageError{Err: fmt.Errorf("%w: if no other node has an intact copy, either start once with "+
			"--accept-older-journal, which accepts the older state and brings deleted values back, "+
			"or delete %s to start without its values", err, d.Path())}
	}
	return fmt.Errorf("cannot read the durable values in %s: %w: repair that, or delete this directory to start without them", d.Path(), err)
}

// read checks the journal, loads its values, and claims it for the node. ends has the frames that follow the head.
func (d *Dir) read(head Head, ends *warmfile.Reader) error {
	began, log := time.Now(), d.config.Log
	endsCleanly, err := d.rows.Check()
	switch {
	case errors.Is(err, journal.ErrBehind) && d.config.AcceptsOlder:
		log.Warn("loading an older state of the durable values; remove --accept-older-journal once this node is ready", "error", err)
	case err != nil:
		return err
	case !endsCleanly:
		log.Warn("the journal ends in a torn or damaged write; this node prefers the durable values of other nodes")
	}
	if err := d.store.ReadJournal(d.readRows); err != nil {
		return err
	}
	if len(d.store.Declared().Prefixes) == 0 {
		return d.Remove()
	}
	if !endsCleanly { // the saved ends may be those of values that the journal has lost
		head.Journal.Unclean = true
	} else if err := d.store.LoadEnds(ends.Read); err != nil {
		return fmt.Errorf("%s is damaged: %w", d.HeadPath(), err)
	}
	d.config.Node.Claim(head.Journal)
	d.isLoaded = true
	d.Use()
	log.Info("loaded the durable values", "memory_bytes", d.store.Usage().Used, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// readRows visits the rows of the journal. It warns as soon as the values take too much memory, because a container may be killed
// before they are all read.
func (d *Dir) readRows(visit func(key, value []byte) error) error {
	hasWarned := false
	return d.rows.Read(func(key, value []byte) error {
		if !hasWarned && d.store.IsCrowded() {
			hasWarned = true
			d.config.Log.Warn("the durable values in the journal exceed the third of --memory that they may take; this node loads them all, "+
				"so it may need more than --memory, and be killed in a container: raise --memory", "memory", d.config.Memory)
		}
		return visit(key, value)
	})
}
