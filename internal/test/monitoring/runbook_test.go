package monitoring

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachAlertHasASectionAndATest(t *testing.T) {
	rules, tests, runbook := read(t, "monitoring/alerts.yml"), read(t, "monitoring/alerts_test.yml"), read(t, "runbook.md")
	for _, rule := range strings.Split(rules, "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		require.Contains(t, rule, "runbook: docs/runbook.md#"+strings.ToLower(name)+"\n")
		require.Contains(t, tests, "alertname: "+name+"\n")
		require.Contains(t, runbook, "\n### "+name+"\n")
	}
	for _, heading := range matches(t, `### (Leasecache\w+)`, runbook) {
		require.Contains(t, rules, "- alert: "+heading[1]+"\n")
	}
}
