package peer

import (
	"slices"
	"sync"
	"time"
)

// The other side chooses parts of a reason, such as the name in a certificate, so it can make each one a new one. These limit
// what the cluster port logs in a minute.
const (
	maxRefusalLines       = 256
	maxRefusalLinesOfHost = 16
	maxRefusalText        = 1024
)

// refusalLog remembers the refusals and errors that were logged within the last minute.
type refusalLog struct {
	mu    sync.Mutex
	lines []refusalLine
}

type refusalLine struct {
	host, text string
	at         time.Time
}

// admits reports whether to log a line, and then counts it.
func (r *refusalLog) admits(host, text string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = slices.DeleteFunc(r.lines, func(l refusalLine) bool { return now.Sub(l.at) >= time.Minute })
	ofHost := 0
	for _, l := range r.lines {
		if l.host != host {
			continue
		}
		if ofHost++; l.text == text || ofHost == maxRefusalLinesOfHost {
			return false
		}
	}
	if len(r.lines) == maxRefusalLines {
		return false
	}
	r.lines = append(r.lines, refusalLine{host, text, now})
	return true
}
