package raftio

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
)

// raftLog returns a logger for raft that writes to the node's log.
func raftLog(log *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, DisableTime: true,
		Output: &raftLogWriter{log: log, now: time.Now, recent: make(map[string]repeat)}})
}

// expectedLines are what raft logs when nodes start, join and stop normally: the first election,
// the missing predecessor of the first entry, the end of a connection.
var expectedLines = []string{
	"heartbeat timeout reached, starting election: last-leader-addr= last-leader-id=",
	"appendEntries rejected, sending older logs",
	"failed to get previous log: previous-index=",
	"failed to decode incoming command: ",
	"peer has newer term, stopping replication: ",
	"failed to flush response: ",
	`error="` + errEnding.Error() + `"`, // of a write that a stop interrupts
}

// repeatedLines are what raft logs several times a second for each node that is down or stops, and
// while there is no majority.
// Each is a warning, once a minute, with the number of omitted lines.
var repeatedLines = []string{
	"failed to heartbeat to: ",
	"failed to appendEntries to: ",
	"failed to start pipeline replication to: ",
	"failed to pipeline appendEntries: ",
	"failed to make requestVote RPC: ",
	"failed to contact: ",
	"Election timeout reached, restarting election",
	"vote request since we have a leader: ", // of a node that can send, but not receive
}

const repeatPause = time.Minute

// raftLogWriter receives raft's log, line by line.
type raftLogWriter struct {
	log    *slog.Logger
	now    func() time.Time
	recent map[string]repeat // by text and node
}

type repeat struct {
	next time.Time // not logged before
	left int       // omitted since the last line
}

func (l *raftLogWriter) Write(b []byte) (int, error) {
	text := bytes.TrimSpace(b)
	level := slog.LevelWarn
	if bytes.HasPrefix(text, []byte("[ERROR]")) {
		level = slog.LevelError
	}
	if _, rest, ok := bytes.Cut(text, []byte("]")); ok {
		text = bytes.TrimSpace(rest)
	}
	for _, s := range expectedLines {
		if bytes.Contains(text, []byte(s)) {
			level = slog.LevelDebug
		}
	}
	if level == slog.LevelError && isRepeated(text) {
		level = slog.LevelWarn
	}
	left, ok := l.allow(text)
	if !ok {
		return len(b), nil
	}
	var args []any
	if left > 0 {
		args = []any{"not_logged", left}
	}
	l.log.Log(context.Background(), level, string(text), args...)
	return len(b), nil
}

func isRepeated(text []byte) bool {
	return slices.ContainsFunc(repeatedLines, func(s string) bool { return bytes.Contains(text, []byte(s)) })
}

// allow reports whether a line may be logged, and how many like it were omitted before.
func (l *raftLogWriter) allow(text []byte) (left int, ok bool) {
	for _, s := range repeatedLines {
		if !bytes.Contains(text, []byte(s)) {
			continue
		}
		for _, changing := range []string{" backoff time=", " error=", " time="} {
			text, _, _ = bytes.Cut(text, []byte(changing))
		}
		r, now := l.recent[string(text)], l.now()
		if now.Before(r.next) {
			r.left++
			l.recent[string(text)] = r
			return 0, false
		}
		l.recent[string(text)] = repeat{next: now.Add(repeatPause)}
		return r.left, true
	}
	return 0, true
}
