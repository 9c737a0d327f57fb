package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard/consensus"
)

// warmHead is the first frame of the saved values.
type warmHead struct {
	Mark consensus.Mark
	At   time.Time // when the saving began; TTLs count from here

	// ServedUntil is when the node stopped accepting invalidations. The files of the first
	// releases do not have it; At, which is usually milliseconds later, takes its place.
	ServedUntil time.Time

	// Durable means that the frames of the durable values follow. Release 0.10.0 has put them before the cached values, into one file.
	Durable bool `json:",omitempty"`

	// GuardedFirst means that the guarded values are apart from the others; see owner.Owner.Save. The values of 0.15.0 load whole.
	GuardedFirst bool `json:",omitempty"`
}

// warnLargeItems warns if values may be too large to leave memory.
func (c *Command) warnLargeItems() {
	if cfg := &c.Config; cfg.MaxItemSize > owner.MaxRecordValue && (!cfg.Ephemeral || cfg.Disk != "") {
		c.log.Warn("--max-item-size allows values above 2 MiB, which are kept in memory only: they skip the disk tier, and are lost in moves and restarts")
	}
}

var errLeaves = errors.New("this node leaves the cluster, so the durable values that no other node has are lost")

// saveValues saves the values at a clean stop, if no other node takes the shards.
func (m *member) saveValues(ctx context.Context, values *owner.Owner) {
	mark, ok := m.Mark(values.Quiet())
	if !ok && values.HasValues() {
		m.log.Warn("values were lost: shards did not move before the stop", "shards", values.Serving(), "cure", "run `leasectl drain --wait` before a stop, or raise --drain-timeout")
	}
	head := warmHead{Mark: mark, ServedUntil: m.servedUntil, GuardedFirst: true}
	hasDurable := false
	if store := values.Durable(); store != nil {
		if m.journal != nil {
			defer m.journal.Close(ctx, m.IsResuming())
		}
		hasDurable = len(store.Declared().Prefixes) > 0
		if !ok && m.HasLastCopies() && store.Usage().Used > 0 {
			m.unsaved = errLeaves
		}
	}
	if ok && hasDurable {
		m.KeepSession(mark)
	}
	hasValues := m.warmFor > 0 && values.HasValues()
	if !ok || !hasValues && !hasDurable { // the mark alone spares the next process a wait and doubts
		return
	}
	began := time.Now()
	var saved owner.Saved
	err := warmfile.Write(m.dir, warmfile.Name, func(write func([]byte) error) (err error) {
		if err := head.writeTo(write); err != nil || m.warmFor == 0 {
			return err
		}
		saved, err = values.Save(ctx, m.srv.Proofs().Coverage(), write)
		return err
	})
	if err != nil {
		m.log.Warn("cannot save the values; the next start is cold", "error", err)
		return
	}
	m.KeepSession(mark)
	if !hasValues {
		return
	}
	m.log.Info("saved the values for the next start", "in_memory", saved.Values, "on_disk", saved.Rows, "took", time.Since(began).Round(time.Millisecond))
	if saved.Cut {
		m.log.Warn("not all values were saved in time; the rest will be misses after the next start; increase --drain-timeout to save more")
	}
}

// writeTo begins a save.
func (h warmHead) writeTo(write func([]byte) error) error {
	h.At = time.Now()
	frame, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return write(frame)
}

// savedFile is an open file whose head has been read.
type savedFile struct {
	*warmfile.Reader
	head warmHead
}

// openCached opens the file of the cached values, unless it is a copy.
func (m *member) openCached() (*savedFile, error) {
	r, err := warmfile.Open(m.dir, warmfile.Name)
	if err != nil {
		return nil, err
	}
	file := &savedFile{Reader: r}
	frame, err := r.Read()
	if err == nil {
		err = json.Unmarshal(frame, &file.head)
	}
	if err == nil && r.IsCopy {
		err = errors.New("the file is a copy")
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return file, nil
}

// loadValues starts the disk tier, and loads the durable values, and what the last stop has saved. m may be nil.
func (m *member) loadValues(cfg *config.Config, host server.Host) error {
	if m == nil {
		_, _ = host.Load(nil, 0, false) // without saved values Load cannot fail
		return nil
	}
	began := time.Now()
	file, err := m.openCached()
	if err == nil {
		defer file.Close()
	}
	if failure := m.recoverDurableValues(cfg, file); failure != nil {
		return failure
	}
	var age time.Duration
	if err == nil {
		age, err = m.takeValues(file)
	} else {
		_ = os.Remove(filepath.Join(m.dir, warmfile.Name)) // a file that cannot be used must not prevent the start
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			m.log.Warn("cannot use the saved values; starting cold", "error", err)
		}
		_, _ = host.Load(nil, 0, false)
		return nil
	}
	onlyGuarded := file.head.GuardedFirst && !m.keepsAll
	values, err := host.Load(file.Read, age, onlyGuarded)
	if err != nil {
		m.log.Warn("cannot load all saved values; the rest are misses", "error", err)
	}
	m.log.Info("loaded the saved values; the node uses them only for shards that no other node has owned since the stop",
		"in_memory", values, "age", age.Round(time.Millisecond), "took", time.Since(began).Round(time.Millisecond))
	if onlyGuarded {
		m.log.Info("values without a follower and the disk tier begin empty; declare sessions durable, or set --warm-restart to keep all values")
	} else {
		m.unreachableSince = cmp.Or(file.head.ServedUntil, file.head.At)
	}
	return nil
}

// logOutage tells the operator, once after a start with all values, for how long invalidations could not
// reach the node. The node cannot know whether a writer ignored an invalidation that failed:
//
//  1. The node stops and saves the value of k.
//  2. A writer changes the row of k. Its invalidation fails, and it does not repeat it.
//  3. The node starts, loads the old value of k, and serves it.
//
// Call it when the node has a session again. The outage lasts until then, which may be long after
// the values were loaded if the node has to wait for a majority.
func (m *member) logOutage() {
	since := m.unreachableSince
	if since.IsZero() {
		return
	}
	m.unreachableSince = time.Time{}
	m.log.Info("invalidations could not reach this node while it was down, and it has loaded values from before that time; "+
		"if the database was changed meanwhile without a successful invalidation, run leasectl flush to drop the stale values, "+
		"which also ends the sessions that are not durable",
		"unreachable_for", time.Since(since).Round(time.Millisecond), "since", since)
}

// takeValues deletes the file of the cached values, and returns their age if they are to be loaded.
func (m *member) takeValues(file *savedFile) (age time.Duration, err error) {
	if err = m.Resume(file.head.Mark); !file.head.Durable {
		err = errors.Join(file.Remove(), err)
	}
	switch age = time.Since(file.head.At); {
	case err != nil:
	case m.warmFor == 0:
		err = fs.ErrNotExist // the operator wants a cold start
	case age < 0:
		err = fmt.Errorf("their remaining times to live are unknown, because the clock is %v earlier than at the stop", -age.Round(time.Millisecond))
	case age > m.warmFor:
		err = fmt.Errorf("they are %v old, and --warm-restart allows %v", age.Round(time.Millisecond), m.warmFor)
	}
	return age, err
}
