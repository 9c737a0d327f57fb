package config

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/leasecache/leasecache/internal/redact"
)

// InForce lists all settings as a configuration file, with their sources as comments.
func (c *Config) InForce() string {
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
	if s.takesAddresses() {
		texts = slices.Clone(texts)
		for i, text := range texts {
			texts[i] = redact.Address(text)
		}
	}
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

func (s *setting) takesAddresses() bool {
	return strings.HasPrefix(s.arg, "ADDRESS") || s.arg == "HOST"
}

// LogOverridden logs the settings that have different values in several sources, because the one that
// was just edited may be the one without an effect.
func (c *Config) LogOverridden(log *slog.Logger) {
	for s := range allSettings {
		used := lookUpAll(c.sources, s.name)
		for i := 1; i < len(used); i++ {
			if s.toml(used[i].texts) != s.toml(used[0].texts) {
				log.Info("a setting is overridden", "used", used[0].where, "value", s.toml(used[0].texts), "ignored", used[i].where)
			}
		}
	}
}

// WarnReadableSecrets warns of secrets that every user of the machine can read.
func (c *Config) WarnReadableSecrets(log *slog.Logger) {
	paths := []string{c.TLSFiles().Key, c.TLSFiles().AuthorityKey()}
	if c.IsGiven("auth-file") { // not for -Y, where memcached prints nothing
		paths = append(paths, c.AuthFile)
	}
	switch token, _ := lookUp(c.sources, "join-token"); {
	case c.JoinToken == nil, strings.HasPrefix(token.where, variablePrefix):
	case token.where == "--join-token":
		log.Warn("all users of the machine can read --join-token in the process list; use " + variablePrefix + "JOIN_TOKEN")
	default:
		file, _ := lookUp(c.sources, "config")
		paths = append(paths, file.texts...)
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.Mode()&0o004 != 0 {
			log.Warn("a file with credentials is readable by all users; change that with chmod o-r", "file", path)
		}
	}
}
