package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/leasecache/leasecache/internal/storage/warmfile"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard/consensus"
)

// warmHead is the first frame of the saved values.
type warmHead struct {
	Mark consensus.Mark
	At   time.Time // when the saving began; times to live count from here

	// ServedUntil is when the node stopped accepting invalidations. The files of the first
	// releases do not have it; At, which is usually milliseconds later, takes its place.
	ServedUntil time.Time

	Durable bool `json:",omitempty"` // the frames of the durable values come first
}

// warnLargeItems warns if values may be too large to leave memory.
func (c *Command) warnLargeItems() {
	if cfg := &c.Config; cfg.MaxItemSize > owner.MaxRecordValue && (!cfg.Ephemeral || cfg.Disk != "") {
		c.log.Warn("--max-item-size allows values above 2 MiB, which are kept in memory only: they skip the disk tier, and are lost in moves and restarts")
	}
}

// saveValues saves the values at a clean stop, if no other node takes the shards.
func (m *member) saveValues(ctx context.Context, values *owner.Owner) {
	mark, ok := m.Mark(values.Quiet())
	if !ok && values.HasValues() {
		m.log.Warn("values were lost: shards did not move before the stop", "shards", values.Serving(), "cure", "run `leasectl drain --wait` before a stop, or raise --drain-timeout")
	}
	durable := values.Durable() != nil && len(values.Durable().Declared().Prefixes) > 0
	cached := m.warmFor != 0 && values.HasValues()
	if !ok || !durable && !cached {
		return
	}
	began := time.Now()
	head := warmHead{Mark: mark, ServedUntil: m.servedUntil, Durable: durable}
	saved, err := m.writeValues(ctx, values, head, cached)
	if err != nil && durable && cached {
		m.log.Warn("cannot save the cached values; saving only the durable ones", "error", err)
		saved, err = m.writeValues(context.WithoutCancel(ctx), values, head, false)
	}
	if err != nil && durable {
		m.log.Error("cannot save the durable values; those without a backup are lost", "error", err)
		return
	}
	if err != nil {
		m.log.Warn("cannot save the values; the next start is cold", "error", err)
		return
	}
	m.KeepSession(mark)
	if head.Durable {
		m.log.Info("saved the durable values", "memory_bytes", values.Durable().Usage().Used)
	}
	m.log.Info("saved the values for the next start", "in_memory", saved.Values, "on_disk", saved.Rows, "took", time.Since(began).Round(time.Millisecond))
	if saved.Cut {
		m.log.Warn("not all values were saved in time; the rest will be misses after the next start; increase --drain-timeout to save more")
	}
}

// writeValues writes the durable values if the head says so, and then the cached ones if those are wanted.
func (m *member) writeValues(ctx context.Context, values *owner.Owner, head warmHead, cached bool) (saved owner.Saved, err error) {
	err = warmfile.Write(m.dir, func(write func([]byte) error) error {
		head.At = time.Now()
		frame, err := json.Marshal(head)
		if err == nil {
			err = write(frame)
		}
		if err == nil && head.Durable {
			err = values.Durable().Save(ctx, write)
			if ctx.Err() != nil {
				m.log.Error("some durable values may not have been saved in time; increase --drain-timeout")
				return err
			}
		}
		if err == nil && cached {
			saved, err = values.Save(ctx, write)
		}
		return err
	})
	return saved, err
}

// loadValues starts the disk tier, and loads what the last stop has saved. m may be nil.
func (m *member) loadValues(host server.Host) {
	began := time.Now()
	file, head, age, err := m.takeValues()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			m.log.Warn("cannot use the saved values; starting cold", "error", err)
		}
		_, _ = host.Load(nil, 0) // without saved values Load cannot fail
		return
	}
	defer file.Close()
	values, err := host.Load(file.Read, age)
	if err != nil {
		m.log.Warn("cannot load all saved values; the rest are misses", "error", err)
	}
	m.log.Info("loaded the saved values; the node uses them only for shards that no other node has owned since the stop",
		"in_memory", values, "age", age.Round(time.Millisecond), "took", time.Since(began).Round(time.Millisecond))
	m.unreachableSince = cmp.Or(head.ServedUntil, head.At)
}

// logOutage tells the operator, once after a warm start, for how long invalidations could not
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

// takeValues opens the saved values, and returns their head and how old they are.
func (m *member) takeValues() (file *warmfile.Reader, head warmHead, age time.Duration, err error) {
	if m == nil {
		return nil, head, 0, fs.ErrNotExist
	}
	if file, err = warmfile.Take(m.dir); err != nil {
		return nil, head, 0, err
	}
	frame, err := file.Read()
	if err == nil {
		err = json.Unmarshal(frame, &head)
	}
	if err == nil {
		err = m.Resume(head.Mark)
	}
	if err == nil && head.Durable {
		err = m.loadDurable(file, head.At)
	}
	switch age = time.Since(head.At); {
	case err != nil:
	case m.warmFor == 0:
		err = fs.ErrNotExist // the operator wants a cold start
	case age < 0:
		err = fmt.Errorf("their remaining times to live are unknown, because the clock is %v earlier than at the stop", -age.Round(time.Millisecond))
	case age > m.warmFor:
		err = fmt.Errorf("they are %v old, and --warm-restart allows %v", age.Round(time.Millisecond), m.warmFor)
	default:
		return file, head, age, nil
	}
	return nil, head, 0, errors.Join(err, file.Close())
}

// loadDurable ignores --warm-restart, because these values can miss no invalidation.
func (m *member) loadDurable(file *warmfile.Reader, savedAt time.Time) error {
	shards, err := m.srv.Host().Backups().Load(file.Read, max(0, time.Since(savedAt)))
	m.LoadedDurable(shards)
	if err != nil {
		return fmt.Errorf("only %d shards have their durable values; the others go to their backups: %w", shards, err)
	}
	m.log.Info("loaded the durable values", "shards", shards)
	return nil
}
