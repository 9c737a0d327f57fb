package server

import (
	"errors"

	"github.com/leasecache/leasecache/internal/access"
)

// Check returns the errors with which New would reject the authentication file, and the memory for
// so many shards. It opens nothing else.
func Check(cfg Config, shards uint32) error {
	cfg.fill()
	_, users := access.Open(cfg.AuthFile, cfg.Access, cfg.Logger)
	_, limits := leaseLimits(cfg.Memory, shards)
	return errors.Join(users, limits)
}
