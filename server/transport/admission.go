package transport

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/netip"
	"time"
)

// Admission decides which connections and requests are served. The zero value admits all, without TLS.
type Admission struct {
	TLS       *tls.Config // for TCP connections; nil is none
	Plaintext bool        // with TLS: clients may also connect without it

	MaxPerAddress    int           // maximum number of connections from one address; 0 is unlimited
	HandshakeTimeout time.Duration // from the accept to the end of TLS handshake and login; 0 is unlimited
	OverloadDelay    time.Duration // requests that wait this long for an event loop mean overload; 0 never rejects
}

// Last replies to clients that are not admitted.
const (
	tooMany            = "ERROR Too many open connections\r\n"
	tooManyFromAddress = "ERROR Too many open connections from this address\r\n"
)

// admit adds a connection, until forget is called. It fails if there are too many connections, with
// the reply to the client, and without one if the server stops.
func (t *Transport) admit(c conn) (rejection string, ok bool) {
	rejection, ok = t.add(c)
	switch rejection { // a client with TLS cannot read the reply, so only the log has the cause
	case tooMany:
		c.common().limited(logFull, slog.LevelWarn, "connection rejected: the node has reached --max-connections", "limit", t.MaxConns)
	case tooManyFromAddress:
		c.common().limited(logAddress, slog.LevelWarn, "connection rejected: its address has reached --max-connections-per-address",
			"limit", t.MaxPerAddress)
	}
	return rejection, ok
}

func (t *Transport) add(c conn) (rejection string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.refuses {
		return "", false
	}
	if len(t.conns) >= t.MaxConns {
		t.Counters.Rejected.Add(1)
		return tooMany, false
	}
	if from, limited := t.origin(c.common().addr); limited {
		if t.origins[from] >= t.MaxPerAddress {
			t.Counters.RejectedByAddress.Add(1)
			return tooManyFromAddress, false
		}
		t.origins[from]++
	}
	t.conns[c] = struct{}{}
	t.changed()
	t.serving.Add(1)
	t.Counters.Accepted.Add(1)
	return "", true
}

func (t *Transport) forget(c conn) {
	t.mu.Lock()
	delete(t.conns, c)
	if from, limited := t.origin(c.common().addr); limited {
		t.origins[from]--
		if t.origins[from] == 0 {
			delete(t.origins, from)
		}
	}
	if c.common().stream {
		t.streams--
	}
	t.changed()
	t.mu.Unlock()
	t.serving.Done()
}

// origin returns the address under which a client counts for MaxPerAddress, if it does. An IPv6 host can
// choose any address of its /64, so all of them count as one.
func (a *Admission) origin(addr net.Addr) (from netip.Addr, limited bool) {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok || a.MaxPerAddress <= 0 {
		return netip.Addr{}, false
	}
	from = tcp.AddrPort().Addr().Unmap()
	if from.Is6() {
		from = netip.PrefixFrom(from, 64).Masked().Addr()
	}
	return from, true
}

// secures reports whether the clients of a listener may or must speak TLS.
func (a *Admission) secures(ln net.Listener) bool {
	_, tcp := ln.Addr().(*net.TCPAddr)
	return tcp && a.TLS != nil
}
