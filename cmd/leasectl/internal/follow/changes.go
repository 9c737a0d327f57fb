package follow

import (
	"context"
	"slices"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/internal/loglimit"
)

// Changes turns what a Stream receives into batches. Only the goroutine of Receive uses it.
type Changes struct {
	// Cure says what to do about rows that lack the values for their keys.
	Cure string

	recent  *recent // may be nil
	session *session
	commit  Commit
	open    batch

	keys, tags int // in open, before the last row
	texts      [][]byte
	warned     loglimit.Limiter
}

// Row is the old or the new image of a changed row.
type Row interface {
	// Text returns a column's value as package mapping takes it, or nil for NULL. It returns false if the log lacks it.
	Text(mapping.Column) (text []byte, logged bool)
}

// Begin names the transaction of the changes that follow.
func (c *Changes) Begin(commit Commit) { c.commit = commit }

// Change adds the names of all images of a row, because a row that moves leaves one key and enters another.
func (c *Changes) Change(sources []mapping.Typed, images []Row) {
	c.keys, c.tags = len(c.open.keys), len(c.open.tags)
	c.Cascade(sources, images)
}

// Cascade adds the names of further rows to the last Change.
func (c *Changes) Cascade(sources []mapping.Typed, images []Row) {
	for _, s := range sources {
		if s.Flush {
			c.Flush("", s.Prefixes)
			c.CountFlush("changes of "+s.Table, cureFlushingEntry, s.Prefixes)
			continue
		}
		names := &c.open.keys
		if s.Tag != "" {
			names, c.open.tagged = &c.open.tags, distinct(append(c.open.tagged, s.Prefixes...))
		}
		from := len(*names)
		lacking := slices.ContainsFunc(images, func(image Row) bool { return !c.addNames(names, s, image) })
		*names = (*names)[:from+len(distinct((*names)[from:]))]
		if !lacking {
			continue
		}
		c.Flush("", s.Prefixes)
		c.CountFlush("changes of "+s.Table+" that lack the values for their keys", "To get these values logged, "+c.Cure+".", s.Prefixes)
		if omitted, ok := c.warned.Allow(time.Now()); ok {
			c.session.Log.Warn("a change lacks the values for its keys, so all such keys are flushed",
				"table", s.Table, "key", s.Rule.Key, "cure", c.Cure, omitted)
		}
	}
	c.await()
}

func (c *Changes) addNames(names *[]string, s mapping.Typed, image Row) bool {
	c.texts = c.texts[:0]
	for _, column := range s.Columns {
		text, logged := image.Text(column)
		if !logged {
			return false
		}
		c.texts = append(c.texts, text)
	}
	if s.CanSpell(c.texts) {
		*names = s.AppendSpellings(*names, c.texts)
	} else {
		c.Flush("", s.Prefixes)
		c.CountFlush("changes of "+s.Table+" whose key is no uuid", cureNoUUID, s.Prefixes)
	}
	return true
}

// await notes that the open batch must not be sent until the database's readers can see the present transaction. It does not block.
func (c *Changes) await() {
	if n := len(c.open.commits); n == 0 || c.open.commits[n-1] != c.commit {
		c.open.commits = append(c.open.commits, c.commit)
	}
}

// Trace shows the names since the last Change, if the follower is to do that.
func (c *Changes) Trace(verb, schema, table string) {
	if c.session.Trace != nil {
		c.session.Trace(verb, schema+"."+table, c.open.keys[c.keys:], c.open.tags[c.tags:])
	}
}

// Key adds one.
func (c *Changes) Key(key string) {
	c.open.keys = append(c.open.keys, key)
	c.await()
}

// KeyOnce is Key for one that many rows have.
func (c *Changes) KeyOnce(key string) {
	c.await()
	if c.session.Trace != nil || !slices.Contains(c.open.keys, key) {
		c.Key(key)
	}
}

// Flush adds prefixes. The flush is logged if it has a reason.
func (c *Changes) Flush(reason string, prefixes []string) {
	c.open.flush(reason, prefixes)
	c.await()
}

const (
	cureFlushingEntry = "Let that table's entry in from name the keys by a column or by a tag. If it has no flush = true, install says why it flushes."
	cureNoUUID        = "Use a placeholder without a type. On MySQL and MariaDB, also add normalized = true to the rule if the program names each value in lower case."
)

// CountFlush tells doctor of a flush, if its cause is frequent. cause follows the words "because of", and cure is a sentence.
func (c *Changes) CountFlush(cause, cure string, prefixes []string) {
	if len(prefixes) > 0 {
		c.session.flushes.add(c.commit, cause, cure, prefixes)
	}
}

// Heartbeat adds one that has arrived. It returns nil for that of another follower.
func (c *Changes) Heartbeat(nonce string) *Beat {
	own := c.session.beats.arrived(nonce, &c.open)
	if own != nil && c.recent != nil {
		c.recent.arrived(&c.open)
	}
	return own
}

// Hurry ends the pause before the next heartbeat.
func (c *Changes) Hurry() { c.session.hurryHeart() }

// Wait adds the nonce of a program that waits for cached queries. Without catalog, it waits only for changes of rows.
func (c *Changes) Wait(nonce string, catalog bool) {
	c.open.merge(batch{waits: []string{nonce}, waitsForCatalog: catalog})
}

// SendIfFull limits the memory for a large transaction.
func (c *Changes) SendIfFull(ctx context.Context) error {
	if c.open.size() < batchSize {
		return nil
	}
	return c.Send(ctx)
}

// Send hands on what was added. It waits while the queue is full.
func (c *Changes) Send(ctx context.Context) error {
	if c.open.size() == 0 && c.open.beat == nil {
		return nil
	}
	if c.recent != nil && c.open.beat == nil { // a heartbeat is a transaction of its own
		c.recent.add(&c.open, c.session.Prefixes)
	}
	select {
	case c.session.batches <- c.open:
		c.open = batch{}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
