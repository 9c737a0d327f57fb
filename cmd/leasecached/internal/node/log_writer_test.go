package node

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// pipe has no buffer: each line waits until the test reads it.
type pipe struct {
	lockedBuffer
	room chan struct{}
}

func (p *pipe) Write(text []byte) (int, error) {
	<-p.room
	return p.lockedBuffer.Write(text)
}

func newLogWriterTo(to io.Writer) *logWriter {
	return &logWriter{to: to, gap: func(lines int) []byte { return fmt.Appendf(nil, "%d missing\n", lines) }}
}

// Lines that do not fit are counted in their place, and the rest keeps its order.
func TestLogThatNobodyReads(t *testing.T) {
	p := &pipe{room: make(chan struct{})}
	w := newLogWriterTo(p)
	line := func(n int) string { return fmt.Sprintf("%0*d\n", 1023, n) }
	const fit, all = maxLogQueue / 1024, maxLogQueue/1024 + 100
	begun := time.Now()
	for i := range all {
		n, err := io.WriteString(w, line(i))
		require.NoError(t, err)
		require.Equal(t, 1024, n)
	}
	require.Less(t, time.Since(begun), all*logPatience/2, "only the first line waits")
	require.EqualValues(t, all-fit, w.dropped.Load())
	w.flush(time.Millisecond)
	require.Empty(t, p.String())

	close(p.room) // the reader continues
	w.flush(time.Minute)
	_, _ = io.WriteString(w, "next\n")
	w.flush(time.Minute)
	var want strings.Builder
	for i := range fit {
		want.WriteString(line(i))
	}
	fmt.Fprintf(&want, "%d missing\nnext\n", all-fit)
	require.Equal(t, want.String(), p.String())
}

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, errors.New("broken pipe") }

func TestLogWithoutReader(t *testing.T) {
	w := newLogWriterTo(closedPipe{})
	for range 3 {
		_, err := io.WriteString(w, "line\n")
		require.NoError(t, err)
	}
	w.flush(time.Minute)
	require.EqualValues(t, 3, w.dropped.Load())
}

// The server works while nothing reads its log, and says afterwards what is missing.
func TestServerWithoutLogReader(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		p := &pipe{room: make(chan struct{})}
		h := &harness{Command: NewCommand(nil, io.Discard, p)}
		stop := h.start(t, append(freePorts, "--log-format", format)...)
		for range maxLogQueue / 50 {
			h.log.Info("a line", "n", 1)
		}
		status, metrics := statusOf(t, h.service, "/metrics")
		require.Equal(t, 200, status)
		require.Regexp(t, `(?m)^leasecache_log_lines_dropped_total [1-9]`, metrics)
		close(p.room)
		h.Command.stderr.flush(time.Minute)
		require.NoError(t, stop())
		require.Regexp(t, `log lines are missing here[^\n]*lines"?[=:][1-9]`, p.String())
		require.Contains(t, p.String(), "stopped", "the last lines are there")
	}
}
