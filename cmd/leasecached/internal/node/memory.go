package node

import (
	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/bytesize"
)

// limitMemory compares --memory with what the machine or the container has. A default that is too large
// becomes smaller. A value that the user chose stays, because the cache may never be full.
//
// If connections are busy, the process takes an eighth more than --memory, and the system needs memory for
// their sockets. So --memory should be at most three quarters of what is available.
func (c *Command) limitMemory() {
	available, source, err := c.available()
	if err != nil {
		c.log.Debug("cannot find out how much memory is available", "error", err)
		return
	}
	const mebibyte = 1 << 20
	available = available / mebibyte * mebibyte // for the log
	cfg := &c.Config
	fit := max(available/4*3/mebibyte*mebibyte, config.MinItemsInMemory*int64(cfg.MaxItemSize), config.MinMemory)
	switch {
	case cfg.IsGiven("memory"):
		if cfg.Memory+cfg.Memory/8 > available {
			c.log.Warn("--memory is too large for this machine or container: when the cache is full, the system may kill the process",
				"memory", bytesize.Format(cfg.Memory), "available", bytesize.Format(available), "by", source, "should_be", bytesize.Format(fit))
		}
	case cfg.Memory > fit:
		c.log.Warn("this machine or container has too little memory; using less",
			"wanted", bytesize.Format(cfg.Memory), "memory", bytesize.Format(fit), "available", bytesize.Format(available), "by", source)
		cfg.Memory = fit
	}
}
