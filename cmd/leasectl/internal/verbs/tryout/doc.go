// Package tryout has the commands for trying Leasecache: demo, cluster and bench.
package tryout
