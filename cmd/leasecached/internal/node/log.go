package node

import (
	"context"
	"io"
	"log/slog"
	"strings"
)

// logHandler is the handler of the program's log, whose writer counts dropped lines.
type logHandler struct {
	slog.Handler
	writer *logWriter
}

func (c *Command) openLog() {
	c.stderr.gap = func(lines int) []byte {
		var line strings.Builder
		slog.New(c.formatLog(&line)).Log(context.Background(), max(slog.LevelWarn, c.Config.LogLevel),
			"log lines are missing here: they were dropped because the log was not being read", "lines", lines)
		return []byte(line.String())
	}
	c.log = slog.New(logHandler{c.formatLog(c.stderr), c.stderr})
}

func (c *Command) formatLog(to io.Writer) slog.Handler {
	o := &slog.HandlerOptions{Level: c.Config.LogLevel}
	if c.Config.LogFormat == "json" {
		return slog.NewJSONHandler(to, o)
	}
	return slog.NewTextHandler(to, o)
}
