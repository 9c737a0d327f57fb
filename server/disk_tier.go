package server

import (
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/server/owner"
)

// ErrNoDisk is the error of ResizeDisk on a node without Config.Disk.
var ErrNoDisk = errors.New("this node has no disk tier: start it with --disk DIR")

// ResizeDisk changes the size of the disk tier until the next start; see disk.Tier.Resize.
func (s *Server) ResizeDisk(bytes int64) error {
	if s.cfg.Disk == nil {
		return ErrNoDisk
	}
	return s.cfg.Disk.Resize(bytes)
}

// diskStats returns the counts of the disk tier. It returns nil without a tier.
func (s *Server) diskStats() *disk.Stats {
	if s.cfg.Disk == nil {
		return nil
	}
	stats := s.cfg.Disk.Stats()
	return &stats
}

// Load starts the disk tier and loads saved values, before Serve; see owner.Owner.Load.
func (h Host) Load(read func() ([]byte, error), age time.Duration, onlyGuarded bool) (values int, err error) {
	return h.srv.owner.Load(read, age, onlyGuarded)
}

// OnStop sets a function that Stop calls when the gates are closed for good, and before it frees the memory. Call it before
// Serve.
func (h Host) OnStop(save func(context.Context, *owner.Owner)) { h.srv.save = save }
