package transport

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/leasecache/leasecache/internal/loglimit"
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

// LogLimit limits the log lines that clients cause, so that a client that reconnects a thousand
// times a second does not fill the disk. A line has the number of lines that were suppressed
// before it.
type LogLimit struct{ limiter loglimit.Limiter }

// Log writes a line about the client at addr, if one is known, unless it wrote one within the minute
// before now. now is in nanoseconds.
func (l *LogLimit) Log(log *slog.Logger, now int64, addr net.Addr, level slog.Level, text string, args ...any) {
	omitted, ok := l.limiter.Allow(time.Unix(0, now))
	if !ok {
		return
	}
	if addr != nil {
		args = append(args, "peer", addr)
	}
	log.Log(context.Background(), level, text, append(args, omitted)...)
}
