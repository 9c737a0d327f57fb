package node

import (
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
	At   time.Time
}

// saveValues saves the values at a clean stop, if no other node takes the shards.
func (m *member) saveValues(ctx context.Context, values *owner.Owner) {
	mark, ok := m.Mark(values.Quiet())
	if !ok || m.warmFor == 0 || !values.HasValues() {
		return
	}
	began := time.Now()
	var saved owner.Saved
	err := warmfile.Write(m.dir, func(write func([]byte) error) error {
		head, err := json.Marshal(warmHead{mark, began})
		if err == nil {
			err = write(head)
		}
		if err == nil {
			saved, err = values.Save(ctx, write)
		}
		return err
	})
	if err != nil {
		m.log.Warn("cannot save the values; the next start is cold", "error", err)
		return
	}
	m.KeepSession(mark)
	m.log.Info("saved the values for the next start", "in_memory", saved.Values, "on_disk", saved.Rows, "took", time.Since(began).Round(time.Millisecond))
	if saved.Cut {
		m.log.Warn("not all values were saved in time; the next start misses the rest; a longer --drain-timeout saves more")
	}
}

// loadValues starts the disk tier, and loads what the last stop has saved. m may be nil.
func (m *member) loadValues(host server.Host) {
	began := time.Now()
	file, age, err := m.takeValues()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			m.log.Warn("cannot use the saved values; starting cold", "error", err)
		}
		_, _ = host.Load(nil, 0) // errors are those of saved values
		return
	}
	defer file.Close()
	values, err := host.Load(file.Read, age)
	if err != nil {
		m.log.Warn("cannot load all saved values; the rest are misses", "error", err)
	}
	m.log.Info("loaded the saved values; they are used in shards that no other node has owned since",
		"in_memory", values, "age", age.Round(time.Millisecond), "took", time.Since(began).Round(time.Millisecond))
}

// takeValues opens the saved values, and returns how old they are.
func (m *member) takeValues() (file *warmfile.Reader, age time.Duration, err error) {
	if m == nil {
		return nil, 0, fs.ErrNotExist
	}
	if file, err = warmfile.Take(m.dir); err != nil {
		return nil, 0, err
	}
	var head warmHead
	frame, err := file.Read()
	if err == nil {
		err = json.Unmarshal(frame, &head)
	}
	if err == nil {
		err = m.Resume(head.Mark)
	}
	switch age = time.Since(head.At); {
	case err != nil:
	case m.warmFor == 0:
		err = fs.ErrNotExist // the operator wants a cold start
	case age < 0:
		err = fmt.Errorf("their times to live are unknown, as the clock is %v before the stop", -age.Round(time.Millisecond))
	case age > m.warmFor:
		err = fmt.Errorf("they are %v old, and --warm-restart allows %v", age.Round(time.Millisecond), m.warmFor)
	default:
		return file, age, nil
	}
	return nil, 0, errors.Join(err, file.Close())
}
