package conn

import (
	"fmt"
	"log/slog"
	"sync"
)

// Outage records whether a node can be reached, for all its connections together. So the
// log has two lines for an outage, one at its start and one at its end, and not two for
// each connection.
type Outage struct {
	Log  *slog.Logger
	Addr string

	mu   sync.Mutex // held while a line is logged, which keeps the lines in order
	down bool
	err  error // of the last attempt, while down
}

// Failed records that a connection could not be made, and logs the beginning of an outage.
func (o *Outage) Failed(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.err = err
	if !o.down {
		o.down = true
		o.Log.Warn("leasecache: cannot connect", "addr", o.Addr, "error", err)
	}
}

// explain adds the last failure to the error of a request whose context has ended before there was a connection.
func (o *Outage) explain(ended error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.down {
		return ended
	}
	return fmt.Errorf("%w; the last attempt to connect failed: %w", ended, o.err)
}

// ended records that a connection was made, and logs the end of an outage.
func (o *Outage) ended() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.down {
		o.down = false
		o.Log.Info("leasecache: connected again", "addr", o.Addr)
	}
}
