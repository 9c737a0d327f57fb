package client

import (
	"errors"
	"time"
)

// logDenied logs a missing right at most once a minute. Reads go on without the cache, so their
// callers do not learn of it.
func (c *Client) logDenied(err error) {
	if !errors.Is(err, ErrDenied) {
		return
	}
	if omitted, ok := c.denied.Allow(time.Now()); ok {
		c.warnings.Logger().Warn("leasecache: the user lacks a permission; the affected keys are read from the database", "error", err, omitted)
	}
}
