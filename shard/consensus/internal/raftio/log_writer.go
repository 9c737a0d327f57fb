package raftio

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasecache/leasecache/internal/loglimit"
)

// raftLog returns a logger for raft that writes to the node's log.
func raftLog(log *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, DisableTime: true,
		Output: newRaftLogWriter(log, time.Now)})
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

// maxRepeatedLines limits the different repeated lines in a minute. An unreachable node causes a few.
const maxRepeatedLines = 1024

// raftLogWriter receives raft's log, line by line.
type raftLogWriter struct {
	log     *slog.Logger
	now     func() time.Time
	repeats *loglimit.Keyed // by text, which names the node
}

func newRaftLogWriter(log *slog.Logger, now func() time.Time) *raftLogWriter {
	return &raftLogWriter{log: log, now: now, repeats: loglimit.NewKeyed(maxRepeatedLines, maxRepeatedLines)}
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
	if !isRepeated(text) {
		l.log.Log(context.Background(), level, string(text))
	} else if omitted, ok := l.repeats.Allow("", constantPart(text), l.now()); ok {
		l.log.Log(context.Background(), min(level, slog.LevelWarn), string(text), omitted)
	}
	return len(b), nil
}

func isRepeated(text []byte) bool {
	return slices.ContainsFunc(repeatedLines, func(s string) bool { return bytes.Contains(text, []byte(s)) })
}

// constantPart returns a repeated line without the fields that change from one repetition to the next.
func constantPart(text []byte) string {
	for _, changing := range []string{" backoff time=", " error=", " time="} {
		text, _, _ = bytes.Cut(text, []byte(changing))
	}
	return string(text)
}
