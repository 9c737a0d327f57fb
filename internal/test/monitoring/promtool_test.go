package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

const docs = "../../../docs/"

func read(t *testing.T, name string) string {
	text, err := os.ReadFile(docs + name)
	require.NoError(t, err)
	return string(text)
}

// matches returns at least one match, each with its groups.
func matches(t *testing.T, expr, text string) [][]string {
	all := regexp.MustCompile(expr).FindAllStringSubmatch(text, -1)
	require.NotEmpty(t, all, expr)
	return all
}

// grafanaQueries returns the queries of all panels, as Grafana sends them.
func grafanaQueries(t *testing.T) (queries []string) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	require.NoError(t, json.Unmarshal([]byte(read(t, "monitoring/grafana.json")), &dashboard))
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, strings.NewReplacer("$job", "leasecache", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	require.NotEmpty(t, queries)
	return queries
}

func promtool(t *testing.T, args ...string) {
	if _, err := process.LookPath(t, "promtool"); err != nil && os.Getenv("LEASECACHE_REQUIRE_TOOLS") != "1" {
		t.Skip("promtool is not installed; Debian's package prometheus has it")
	}
	out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestAlerts(t *testing.T) {
	process.NeedsInstalled(t, "promtool")
	promtool(t, "check", "config", "--lint-fatal", docs+"monitoring/prometheus.yml")
	promtool(t, "test", "rules", docs+"monitoring/alerts_test.yml")
}

func TestGrafanaQueriesParse(t *testing.T) {
	process.NeedsInstalled(t, "promtool")
	rules := []byte("groups:\n- name: grafana\n  rules:\n")
	for i, query := range grafanaQueries(t) {
		rules = fmt.Appendf(rules, "  - {record: query%d, expr: %q}\n", i, query)
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	require.NoError(t, os.WriteFile(file, rules, 0o600))
	promtool(t, "check", "rules", file)
}
