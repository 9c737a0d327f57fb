package raftio

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// A node can be down for weeks.
func TestRepeatedLinesAreLoggedOnceAMinute(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(1000, 0)
	l := newRaftLogWriter(slog.New(slog.NewTextHandler(&out, nil)), func() time.Time { return now })
	say := func(line string) (logged string) {
		out.Reset()
		_, err := l.Write([]byte(line + "\n"))
		require.NoError(t, err)
		return out.String()
	}
	down := func(node, backoff string) string {
		return say(`[ERROR] raft: failed to heartbeat to: peer=` + node + ` backoff time=` + backoff + ` error="connection refused"`)
	}
	require.Contains(t, down("n3@h:1", "10ms"), "connection refused")
	require.Empty(t, down("n3@h:1", "20ms"))
	require.Contains(t, down("n2@h:1", "10ms"), "n2@h:1", "another node")
	require.NotEmpty(t, say(`[WARN]  raft: failed to contact: server-id=n3 time=250ms`), "something else")
	require.Empty(t, say(`[WARN]  raft: failed to contact: server-id=n3 time=301ms`))
	require.Empty(t, down("n3@h:1", "40ms"))
	now = now.Add(time.Minute)
	require.Contains(t, down("n3@h:1", "250ms"), "not_logged=2")
	const election = `[WARN]  raft: Election timeout reached, restarting election`
	require.NotEmpty(t, say(election), "the majority is lost")
	require.Empty(t, say(election))
	const vote = `[WARN]  raft: rejecting pre-vote request since we have a leader: from=n3@h:1 leader=n1@h:1 leader-id=n1`
	require.NotEmpty(t, say(vote), "n3 receives nothing")
	require.Empty(t, say(vote))
	for range 2 { // other lines are always logged
		require.Equal(t, 1, strings.Count(say(`[WARN]  raft: failed to contact quorum of nodes, stepping down`), "\n"))
	}
}

func TestAJoinLogsNoWarnings(t *testing.T) {
	var out bytes.Buffer
	log := raftLog(slog.New(slog.NewTextHandler(&out, nil)))
	log.Warn("appendEntries rejected, sending older logs", "peer", "n2", "next", 1)
	log.Warn("heartbeat timeout reached, starting election", "last-leader-addr", raft.ServerAddress(""), "last-leader-id", raft.ServerID(""))
	log.Warn("failed to get previous log", "previous-index", 31, "last-index", 0, "error", "log not found")
	require.NotContains(t, out.String(), "WARN")
	log.Warn("heartbeat timeout reached, starting election", "last-leader-addr", "n1@h", "last-leader-id", "n1")
	require.Contains(t, out.String(), "heartbeat timeout reached")
}
