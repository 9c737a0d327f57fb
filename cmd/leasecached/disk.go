package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"syscall"

	"github.com/leasecache/leasecache/internal/bytesize"
	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/disk/pebbledir"
)

const minDiskMemory = 4 << 20

// diskMemory returns the part of --memory that the disk tier takes.
func (c *Config) diskMemory() int64 {
	if c.DiskMemory != 0 {
		return c.DiskMemory
	}
	return max(c.Memory/4, minDiskMemory)
}

// diskConflicts checks the settings of the disk tier.
func (c *Config) diskConflicts() (wrong mistakes) {
	switch {
	case c.Disk == "" && c.DiskSize != 0:
		wrong.add("%s needs --disk with the directory of the disk tier", c.source("disk-size"))
	case c.Disk == "" && c.DiskMemory != 0:
		wrong.add("%s needs --disk with the directory of the disk tier", c.source("disk-memory"))
	case c.Disk == "":
	case c.DiskSize == 0:
		wrong.add("%s needs --disk-size, such as 50GiB", c.source("disk"))
	case c.diskMemory() > c.Memory/4*3 || (c.Memory-c.diskMemory())/minItemsInMemory < int64(c.MaxItemSize):
		wrong.add("the disk tier takes %s of --memory %s, which leaves too little for values: --memory %s is enough",
			bytesize.Format(c.diskMemory()), bytesize.Format(c.Memory), bytesize.Format(2*max(c.diskMemory(), minItemsInMemory*int64(c.MaxItemSize))))
	}
	return wrong
}

// openDisk locks the directory of the disk tier until unlock. The tier is nil without --disk.
//
// A wrong setting is an error of the start. A disk that fails is not: the tier meets that error again, and the node serves from
// memory.
func openDisk(cfg *Config, log *slog.Logger) (tier *disk.Tier, unlock func() error, err error) {
	if cfg.Disk == "" {
		return nil, func() error { return nil }, nil
	}
	dir := pebbledir.New(pebbledir.Options{Path: cfg.Disk, OpenFiles: cfg.diskFiles})
	if err := dir.Lock(); errors.Is(err, pebbledir.ErrLocked) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil, fmt.Errorf("--disk: %v: use a directory of this node alone, which this user can write", err)
	}
	return disk.New(disk.Options{Dir: dir, Size: cfg.DiskSize, Memory: cfg.diskMemory(), Logger: log}), dir.Close, nil
}
