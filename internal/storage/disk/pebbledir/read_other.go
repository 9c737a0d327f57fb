//go:build !linux

package pebbledir

import "github.com/cockroachdb/pebble/v2/vfs"

func overlapReads(file vfs.File) vfs.File { return file }
