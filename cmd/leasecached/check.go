package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/leasecache/leasecache/server"
)

// checkStart returns the mistakes that a start would find in files and in the memory. It only
// reads, and opens no port, because the node may be running.
func (c *Command) checkStart() error {
	cfg := &c.Config
	var wrong mistakes
	if err := server.Check(server.Config{AuthFile: cfg.AuthFile, Memory: cfg.Memory, Logger: c.log}, cfg.Shards); err != nil {
		wrong = append(wrong, err)
	}
	if cfg.hasTLS() && !cfg.needsCertificate() {
		if _, err := c.openCerts(); err != nil {
			wrong = append(wrong, err)
		}
	}
	directory := func(setting, path string) {
		info, err := os.Stat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist) && (setting == "data-dir" || setting == "disk"): // the start creates it
		case err != nil:
			wrong.add("--%s: %w", setting, err)
		case !info.IsDir():
			wrong.add("--%s: %s is not a directory", setting, path)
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
	return wrong.err()
}

// applyLimits lowers the settings that cannot be met, or warns of them.
func (c *Command) applyLimits() {
	c.limitConnections()
	c.limitMemory()
	c.warnStopDelay()
}

// printWarnings prints the warnings of a start as comments.
func (c *Command) printWarnings() {
	var lines strings.Builder
	log := c.log
	c.log = slog.New(slog.NewTextHandler(&lines, nil))
	c.applyLimits()
	c.warnReadableSecrets()
	c.log = log
	for line := range strings.Lines(lines.String()) {
		_, text, _ := strings.Cut(line, " msg=")
		fmt.Fprint(c.stdout, "# warning: ", text)
	}
}

// settingsInForce lists all settings as a configuration file, with their sources as comments.
func (c *Config) settingsInForce() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for s := range allSettings {
		if !s.inFile() {
			continue
		}
		used := lookUpAll(c.sources, s.name)
		texts, where := []string{s.def}, "default"
		if len(used) > 0 {
			texts, where = used[0].texts, used[0].where
		}
		for _, g := range used[min(1, len(used)):] {
			where += ", not " + g.where
		}
		fmt.Fprintf(w, "%s = %s\t# %s\n", s.name, s.toml(texts), where)
	}
	_ = w.Flush() // a strings.Builder does not fail
	return b.String()
}

// hiddenValue stands for a secret.
const hiddenValue = `"(hidden)"`

// toml formats the texts of a setting as the value of its key.
func (s *setting) toml(texts []string) string {
	switch s.kind {
	case secret:
		if texts[0] != "" {
			return hiddenValue
		}
	case bare:
		return strings.ToLower(strings.TrimSpace(texts[0]))
	case repeated:
		quoted := []string{}
		for _, text := range texts {
			if text != "" {
				quoted = append(quoted, strconv.Quote(text))
			}
		}
		return "[" + strings.Join(quoted, ", ") + "]"
	}
	return strconv.Quote(texts[0])
}

// logOverridden logs the settings that have different values in several sources, because the one that
// was just edited may be the one without an effect.
func (c *Command) logOverridden() {
	for s := range allSettings {
		used := lookUpAll(c.Config.sources, s.name)
		for i := 1; i < len(used); i++ {
			if s.toml(used[i].texts) != s.toml(used[0].texts) {
				c.log.Info("a setting is overridden", "used", used[0].where, "value", s.toml(used[0].texts), "ignored", used[i].where)
			}
		}
	}
}
