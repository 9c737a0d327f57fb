package sqldriver

import (
	"context"
	"database/sql/driver"
	"time"
)

// pgx pings a connection that was not reset for a second. If each hit reset it, pgx would never notice that a proxy has closed it meanwhile.
const idleAfter = time.Second

// idleness keeps hits from looking like a use of the driver's connection.
type idleness struct {
	reset  time.Time
	silent bool // nothing was sent since
}

// use returns the driver's connection, and records that it is in use. Call it before anything is sent.
func (c *conn) use() driverConn {
	c.idleness.silent = false
	return c.inner
}

func (c *conn) resetInner(ctx context.Context) error {
	resetter, ok := c.inner.(driver.SessionResetter)
	onlyHits := c.idleness.silent && !c.hooked && !c.ownPings && c.unknown == nil
	if !ok || onlyHits && time.Since(c.idleness.reset) <= idleAfter {
		return nil
	}
	err := resetter.ResetSession(ctx)
	c.idleness = idleness{reset: time.Now(), silent: err == nil}
	return err
}
