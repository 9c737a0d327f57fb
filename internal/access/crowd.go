package access

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// Crowd limits the connections of a port whose clients are not known yet. If it only rejected new ones, a few addresses could
// keep out everybody else. All goroutines may use it.
type Crowd struct {
	Max, MaxPerAddress int

	mu    sync.Mutex
	conns []visitor // the oldest first
	open  map[netip.Addr]int
}

type visitor struct {
	conn net.Conn
	from netip.Addr
}

// Add adds a connection, and returns the one that the caller must close, or nil. That is the new one if its address has too
// many, and in a full crowd the oldest of the address with the most.
func (c *Crowd) Add(nc net.Conn) (excess net.Conn) {
	from := Source(nc.RemoteAddr().String())
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[from] >= c.MaxPerAddress {
		return nc
	}
	if c.open == nil {
		c.open = make(map[netip.Addr]int)
	}
	c.conns = append(c.conns, visitor{nc, from})
	c.open[from]++
	if len(c.conns) > c.Max {
		excess = slices.MaxFunc(c.conns, func(a, b visitor) int { return c.open[a.from] - c.open[b.from] }).conn
		c.remove(excess)
	}
	return excess
}

// Remove removes a connection, if the crowd still has it.
func (c *Crowd) Remove(nc net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(nc)
}

func (c *Crowd) remove(nc net.Conn) {
	i := slices.IndexFunc(c.conns, func(v visitor) bool { return v.conn == nc })
	if i < 0 {
		return
	}
	from := c.conns[i].from
	c.conns = slices.Delete(c.conns, i, i+1)
	c.open[from]--
	if c.open[from] == 0 {
		delete(c.open, from)
	}
}
