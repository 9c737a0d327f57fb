package node

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"syscall"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/disk/pebbledir"
)

// openDisk opens the disk tier and locks its directory until unlock is called. The tier is nil without --disk.
//
// A wrong setting fails the start. A faulty disk does not: the tier runs into the same error later and switches itself off, and
// the node serves from memory.
func openDisk(cfg *config.Config, openFiles int, log *slog.Logger) (tier *disk.Tier, unlock func() error, err error) {
	if cfg.Disk == "" {
		return nil, func() error { return nil }, nil
	}
	dir := pebbledir.New(pebbledir.Options{Path: cfg.Disk, OpenFiles: openFiles})
	if err := dir.Lock(); errors.Is(err, pebbledir.ErrLocked) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil, fmt.Errorf("--disk: %v: use a directory that this user can write to and no other node uses", err)
	}
	return disk.New(disk.Options{Dir: dir, Size: cfg.DiskSize, Memory: cfg.TierMemory(), Logger: log}), dir.Close, nil
}
