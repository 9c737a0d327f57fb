package config

import "github.com/leasecache/leasecache/internal/bytesize"

const minDiskMemory = 4 << 20

// TierMemory returns the part of --memory that the disk tier takes.
func (c *Config) TierMemory() int64 {
	if c.DiskMemory != 0 {
		return c.DiskMemory
	}
	return max(c.Memory/4, minDiskMemory)
}

// diskConflicts checks the settings of the disk tier.
func (c *Config) diskConflicts() (wrong mistakes) {
	switch {
	case c.Disk == "" && c.DiskSize != 0:
		wrong.add("%s needs --disk with the directory of the disk tier", c.Source("disk-size"))
	case c.Disk == "" && c.DiskMemory != 0:
		wrong.add("%s needs --disk with the directory of the disk tier", c.Source("disk-memory"))
	case c.Disk == "":
	case c.DiskSize == 0:
		wrong.add("%s needs --disk-size, such as 50GiB", c.Source("disk"))
	case c.TierMemory() > c.Memory/4*3 || (c.Memory-c.TierMemory())/MinItemsInMemory < int64(c.MaxItemSize):
		wrong.add("the disk tier takes %s of --memory %s, which leaves too little for values: --memory %s is enough",
			bytesize.Format(c.TierMemory()), bytesize.Format(c.Memory), bytesize.Format(2*max(c.TierMemory(), MinItemsInMemory*int64(c.MaxItemSize))))
	}
	return wrong
}
