package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/server"
)

// Validate checks combinations of settings, and returns a config.UsageError with all mistakes.
// With --check-config it also prints the settings. If a start would accept them, it then returns
// an error for which ExitCode is 0, so that the node does not run.
func (c *Command) Validate() error {
	err := c.Config.Validate()
	if !c.Config.CheckConfig {
		c.Config.LogOverridden(c.log)
		return err
	}
	fmt.Fprint(c.stdout, c.Config.InForce())
	for _, name := range c.unknownVars {
		fmt.Fprintf(c.stdout, "# unknown environment variable: %s\n", name)
	}
	if err == nil {
		c.printWarnings()
		err = c.checkStart()
	}
	if err == nil {
		err = errPrinted
	}
	return err
}

// checkStart returns the errors that a start would find in files and in the memory limit.
// It only reads, and opens no port, because the node may be running.
func (c *Command) checkStart() error {
	cfg := &c.Config
	var wrong []error
	if err := server.Check(server.Config{AuthFile: cfg.AuthFile, Memory: cfg.Memory, Logger: c.log}, cfg.Shards); err != nil {
		wrong = append(wrong, err)
	}
	if cfg.HasTLS() && !needsCertificate(cfg) {
		if _, err := c.openCerts(); err != nil {
			wrong = append(wrong, err)
		}
	}
	directory := func(setting, path string) {
		info, err := os.Stat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist) && (setting == "data-dir" || setting == "disk"): // the start creates it
		case err != nil:
			wrong = append(wrong, fmt.Errorf("--%s: %w", setting, err))
		case !info.IsDir():
			wrong = append(wrong, fmt.Errorf("--%s: %s is not a directory", setting, path))
		}
	}
	if !cfg.Ephemeral {
		directory("data-dir", cfg.DataDir)
	}
	if cfg.Disk != "" {
		directory("disk", cfg.Disk)
	}
	if cfg.UnixSocket != "" {
		directory("unix-socket", filepath.Dir(cfg.UnixSocket))
	}
	if cfg.AuditLog != "" {
		directory("audit-log", filepath.Dir(cfg.AuditLog))
	}
	if len(wrong) > 0 {
		return config.UsageError{Err: errors.Join(wrong...)}
	}
	return nil
}

// applyLimits lowers the settings that cannot be met, or warns of them.
func (c *Command) applyLimits() {
	c.limitConnections()
	c.limitMemory()
	c.warnStopDelay()
	c.warnLargeItems()
}

// printWarnings prints the warnings of a start as comments.
func (c *Command) printWarnings() {
	var lines strings.Builder
	log := c.log
	c.log = slog.New(slog.NewTextHandler(&lines, nil))
	c.applyLimits()
	c.Config.WarnReadableSecrets(c.log)
	c.log = log
	for line := range strings.Lines(lines.String()) {
		_, text, _ := strings.Cut(line, " msg=")
		fmt.Fprint(c.stdout, "# warning: ", text)
	}
}
