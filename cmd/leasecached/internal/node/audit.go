package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
)

// auditFile is the path of --audit-log. It is opened for each line, so that it can be rotated without a signal.
type auditFile string

func (path auditFile) Write(line []byte) (int, error) {
	f, err := os.OpenFile(string(path), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.Write(line)
}

// auditWriter writes to the audit file. If that fails, it writes the record to the node's log.
type auditWriter struct {
	file auditFile
	log  *slog.Logger
}

func (w auditWriter) Write(line []byte) (int, error) {
	if _, err := w.file.Write(line); err != nil {
		w.log.Error("cannot write to --audit-log; the record is in this line", "error", err, "record", strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

// openAudit opens --audit-log, if it is given.
func (c *Command) openAudit() error {
	file := auditFile(c.Config.AuditLog)
	if file == "" {
		return nil
	}
	if _, err := file.Write(nil); err != nil {
		return fmt.Errorf("--audit-log: %w", err)
	}
	audit := slog.NewJSONHandler(&logWriter{to: auditWriter{file, c.log}, gap: func(lines int) []byte {
		var line strings.Builder
		slog.New(slog.NewJSONHandler(&line, nil)).Warn("audit records are missing here: the disk was too slow", "lines", lines)
		return []byte(line.String())
	}}, nil)
	c.audit = slog.New(audit)
	c.log = slog.New(logHandler{slog.NewMultiHandler(c.log.Handler(), auditFilter{audit}), c.stderr})
	return nil
}

// auditedLines are the prefixes of the log messages that are also written to the audit log.
var auditedLines = []string{
	"serving",
	"reloaded the ",
	"cannot reload the ",
	"issued a node certificate",
	"rejected a connection from another node",
	"connection closed: the TLS handshake failed",
	"connection closed: the client does not speak TLS",
}

// auditFilter passes on only auditedLines.
type auditFilter struct{ slog.Handler }

func (f auditFilter) Handle(ctx context.Context, r slog.Record) error {
	if !slices.ContainsFunc(auditedLines, func(start string) bool { return strings.HasPrefix(r.Message, start) }) {
		return nil
	}
	return f.Handler.Handle(ctx, r)
}

func (f auditFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return auditFilter{f.Handler.WithAttrs(attrs)}
}

func (f auditFilter) WithGroup(name string) slog.Handler {
	return auditFilter{f.Handler.WithGroup(name)}
}
