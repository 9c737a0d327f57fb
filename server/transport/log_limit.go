package transport

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"
)

// logKind is a kind of log line that clients can cause.
type logKind uint8

const (
	logWaiting logKind = iota
	logCrowded
	logStalled
	logSessionOver
	logAccept
	logFull
	logAddress
	logHandshake
	logHandshakeTimeout
	logPlaintext
	logUnwantedTLS
	logLoginOverflow
	logOverload
	logKinds
)

const logPause = time.Minute

// LogLimit limits the log lines that clients cause, so that a client that reconnects a thousand
// times a second does not fill the disk. A line has the number of lines that were suppressed
// before it.
type LogLimit struct {
	mu   sync.Mutex
	next int64 // nothing is logged before
	left int   // lines suppressed since the last one
}

// Log writes a line about the client at addr, if one is known, unless it wrote one shortly before
// now.
func (l *LogLimit) Log(log *slog.Logger, now int64, addr net.Addr, level slog.Level, text string, args ...any) {
	left, ok := l.pass(now)
	if !ok {
		return
	}
	if addr != nil {
		args = append(args, "peer", addr)
	}
	if left > 0 {
		args = append(args, "not_logged", left)
	}
	log.Log(context.Background(), level, text, args...)
}

// pass reports whether a line may be logged, and how many were suppressed before it.
func (l *LogLimit) pass(now int64) (left int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now < l.next {
		l.left++
		return 0, false
	}
	left, l.left, l.next = l.left, 0, now+int64(logPause)
	return left, true
}
