package verify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// check is one comparison of a key. Without a mismatch and a skip, the value agrees with the database.
type check struct {
	key      []byte
	rule     *mapping.Rule
	value    *Value
	mismatch *Mismatch
	skip     *skip
}

// screen does steps 1 and 2 for the first n keys of the queue.
func (j *Job) screen(ctx context.Context, s *State, n int) error {
	checks, err := j.compare(ctx, s.Queue[:n])
	if err != nil {
		return err
	}
	s.Queue = s.Queue[n:]
	for _, c := range checks {
		if c.mismatch != nil {
			s.Suspects = append(s.Suspects, suspect{c.key, c.value.Version, time.Now().Add(j.Grace)})
		} else {
			c.addTo(&s.Report)
		}
	}
	return nil
}

// confirm does steps 4 and 5 for the first n suspects.
func (j *Job) confirm(ctx context.Context, s *State, n int) error {
	var keys, wrong [][]byte
	for _, suspect := range s.Suspects[:n] {
		keys = append(keys, suspect.Key)
	}
	checks, err := j.compare(ctx, keys)
	if err != nil {
		return err
	}
	after, err := j.Cache.Peek(ctx, keys)
	if err != nil {
		return err
	}
	for i, c := range checks {
		switch {
		case c.mismatch == nil:
		case after[i] == nil || after[i].Version != s.Suspects[i].Version:
			c.mismatch, c.skip = nil, &skip{reason: changed}
		default:
			wrong = append(wrong, c.key)
		}
	}
	if j.Invalidate && len(wrong) > 0 {
		if err := j.Cache.Invalidate(ctx, wrong); err != nil {
			return err
		}
		s.Report.Invalidated += int64(len(wrong))
	}
	s.Suspects = s.Suspects[n:]
	for _, c := range checks {
		c.addTo(&s.Report)
	}
	return nil
}

// compare reads keys from the cache, and then from a new snapshot.
func (j *Job) compare(ctx context.Context, keys [][]byte) ([]*check, error) {
	values, err := j.Cache.Peek(ctx, keys)
	if err != nil {
		return nil, err
	}
	db := snapshot{Database: j.Database}
	defer db.end()
	checks := make([]*check, len(keys))
	for i, key := range keys {
		c := &check{key: key, rule: j.Mapping.RuleOf(key), value: values[i]}
		list := c.splitParts()
		c.mismatch, err = c.run(ctx, &db)
		if c.mismatch != nil && list != nil {
			if err = j.checkParts(ctx, list); err != nil {
				c.mismatch = nil
			}
		}
		if err != nil && !errors.As(err, &c.skip) {
			return nil, err
		}
		checks[i] = c
	}
	return checks, nil
}

func (c *check) run(ctx context.Context, db *snapshot) (*Mismatch, error) {
	switch {
	case c.rule == nil || c.rule.Ignore:
		return nil, fmt.Errorf("the saved progress has the key %q, which has no query", c.key)
	case c.value == nil:
		return nil, &skip{reason: changed}
	case c.value.isGeneration():
		return nil, &skip{reason: generation}
	}
	parts, err := c.rule.Parts(c.key)
	if err != nil {
		return nil, &skip{unusableKey, err.Error()}
	}
	res, err := db.query(ctx, c.rule, parts)
	if err != nil {
		return nil, err
	}
	return (*rule)(c.rule).compare(c.value, res)
}

func (c *check) addTo(r *Report) {
	switch {
	case c.skip != nil:
		r.addSkipped(c.key, c.rule, c.skip)
	case c.mismatch != nil:
		r.addDifference(c.key, c.value, c.mismatch)
	default:
		r.Same++
	}
}
