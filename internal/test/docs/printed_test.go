package docs

import (
	"os"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// printedPaths has the pages below docs that released programs, packages and alerts name, each with a heading of its subject.
var printedPaths = map[string]string{
	"access.md":                      "users",
	"benchmarks.md":                  "benchmarks",
	"client/connector.md":            "the-connector",
	"client/django-and-node.md":      "django-and-node",
	"client/monitoring.md":           "metrics",
	"client/queries.md":              "caching-chosen-queries",
	"compatibility.md":               "compatibility-with-memcached",
	"design/architecture.md":         "architecture",
	"design/schedules.md":            "failure-schedules",
	"guarantees.md":                  "the-promises",
	"install/debian.md":              "a-cluster-by-hand",
	"install/local-cluster.md":       "start-the-nodes",
	"install/production.md":          "start-the-nodes",
	"install/three-nodes.md":         "three-nodes-in-nine-commands",
	"install/upgrade.md":             "versions",
	"operate/access.md":              "users",
	"operate/follow.md":              "following-a-database",
	"operate/mysql.md":               "mysql-and-mariadb",
	"operate/recovery.md":            "start-a-new-cluster",
	"operate/standin.md":             "running-in-place-of-memcached",
	"operate/tls.md":                 "certificates",
	"operate/verify.md":              "the-mapping",
	"reference/benchmarks.md":        "benchmarks",
	"reference/compatibility.md":     "client-settings",
	"reference/memcached-clients.md": "client-settings",
	"runbook.md":                     "critical-alerts", // TestLinksResolve checks the anchor of each alert
	"standin.md":                     "running-in-place-of-memcached",
	"tls.md":                         "certificates",
	"verify.md":                      "the-mapping",
}

// TestPrintedPathsLeadToTheirSubjects: each path has its subject, or a single line that links directly to the page that has it.
func TestPrintedPathsLeadToTheirSubjects(t *testing.T) {
	for name, heading := range printedPaths {
		t.Run(name, func(t *testing.T) {
			file := "../../../docs/" + name
			page, err := os.ReadFile(file)
			require.NoError(t, err)
			if link := linkTarget.FindSubmatch(page); link != nil && strings.Count(string(page), "\n") == 1 {
				target, _, _ := strings.Cut(string(link[1]), "#")
				page, err = os.ReadFile(path.Join(path.Dir(file), target))
				require.NoError(t, err)
			}
			require.Contains(t, anchorsOf(page), heading)
		})
	}
}
