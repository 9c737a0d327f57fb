// Package nodes has the commands that show and change nodes and shards, and recover a cluster.
package nodes
