// Package loglimit limits a repeated log line to one a minute, so that a fault or a client cannot fill the disk. The next
// line that is logged has the number of omitted lines under the key "not_logged":
//
//	if omitted, ok := limiter.Allow(time.Now()); ok {
//		log.Warn("cannot accept a connection", "error", err, omitted)
//	}
//
// The client imports this package, so it uses only the standard library.
package loglimit

import (
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Interval is the shortest time between two lines of one kind.
const Interval = time.Minute

// Limiter limits one kind of line. The zero value is ready to use, and it is safe for concurrent use.
type Limiter struct {
	mu      sync.Mutex
	next    time.Time // no line is allowed before this time
	omitted int       // since the last allowed line
}

// Allow reports whether the caller may log the line at the time now. If so, the caller adds the attribute omitted to the line.
// The attribute does not appear in the log if no line was omitted.
func (l *Limiter) Allow(now time.Time) (omitted slog.Attr, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Before(l.next) {
		l.omitted++
		return slog.Attr{}, false
	}
	omitted = attr(l.omitted)
	l.next, l.omitted = now.Add(Interval), 0
	return omitted, true
}

// Keyed limits lines whose text varies. It allows each text of each source, such as a host, once per Interval. It is safe for
// concurrent use.
type Keyed struct {
	maxLines, maxPerSource int

	mu        sync.Mutex
	lines     []line // at most maxLines, in the order in which they were last allowed
	untracked int    // omitted lines that have no entry in lines
}

type line struct {
	source, text string
	next         time.Time // the line is not allowed before this time
	omitted      int       // since it was last allowed
}

// NewKeyed returns a limiter that allows at most maxLines lines in any Interval, and at most maxPerSource of them from one source.
// It stores at most maxLines texts; the caller limits their length.
func NewKeyed(maxLines, maxPerSource int) *Keyed {
	return &Keyed{maxLines: maxLines, maxPerSource: maxPerSource}
}

// Allow is like [Limiter.Allow]. The attribute counts the omitted lines with this source and text. Omitted lines whose text the
// limiter had no room to store are added to the count of the next allowed line, whatever its source and text.
func (k *Keyed) Allow(source, text string, now time.Time) (omitted slog.Attr, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	same, expired := -1, -1 // indexes of this line, and of the oldest line whose interval has ended
	ofSource := 0
	for i, l := range k.lines {
		if l.source == source && l.text == text {
			same = i
		}
		if now.Before(l.next) {
			if l.source == source {
				ofSource++
			}
		} else if expired < 0 {
			expired = i
		}
	}
	sourceFull, full := ofSource >= k.maxPerSource, len(k.lines) >= k.maxLines
	count := k.untracked
	switch {
	case same >= 0 && (sourceFull || now.Before(k.lines[same].next)):
		k.lines[same].omitted++
		return slog.Attr{}, false
	case same >= 0:
		count += k.remove(same)
	case sourceFull || full && expired < 0:
		k.untracked++
		return slog.Attr{}, false
	case full:
		count += k.remove(expired)
	}
	k.lines, k.untracked = append(k.lines, line{source: source, text: text, next: now.Add(Interval)}), 0
	return attr(count), true
}

// remove deletes an entry, and returns its count of omitted lines.
func (k *Keyed) remove(i int) int {
	omitted := k.lines[i].omitted
	k.lines = slices.Delete(k.lines, i, i+1)
	return omitted
}

func attr(omitted int) slog.Attr {
	if omitted == 0 {
		return slog.Group("") // slog drops an empty group before any handler sees it
	}
	return slog.Int("not_logged", omitted)
}
