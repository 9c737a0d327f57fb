package main

import (
	"fmt"
	"strings"
)

// formerPages has the paths below docs that a release has printed or packaged, each with the page that has its subject now.
var formerPages = map[string]string{
	"access.md":                      "operate/tls.md#users",
	"benchmarks.md":                  "reference/benchmarks.md",
	"client/queries.md":              "client/connector.md#caching-chosen-queries",
	"compatibility.md":               "reference/compatibility.md",
	"design/schedules.md":            "../CONTRIBUTING.md#schedules",
	"install/local-cluster.md":       "install/production.md#start-the-nodes",
	"install/older-releases.md":      "install/upgrade.md#what-you-must-do",
	"install/three-nodes.md":         "install/debian.md#three-nodes-in-nine-commands",
	"operate/access.md":              "operate/tls.md#users",
	"operate/mysql.md":               "operate/follow.md#mysql-and-mariadb",
	"operate/recovery.md":            "runbook.md#recovery",
	"operate/standin.md":             "reference/compatibility.md#running-in-place-of-memcached",
	"reference/memcached-clients.md": "reference/compatibility.md#client-settings",
	"standin.md":                     "reference/compatibility.md#running-in-place-of-memcached",
	"tls.md":                         "operate/tls.md",
	"verify.md":                      "operate/verify.md",
}

// addFormerPages gives each former path a page of one line.
func addFormerPages(sources tree) {
	for former, present := range formerPages {
		link := strings.Repeat("../", strings.Count(former, "/")) + present
		sources["docs/"+former] = fmt.Appendf(nil, "This subject has moved to [another page](%s).\n", link)
	}
}
