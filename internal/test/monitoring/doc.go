// Package monitoring tests docs/monitoring and docs/runbook.md: with promtool, against each other, and against real nodes.
package monitoring
