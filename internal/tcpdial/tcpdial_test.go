package tcpdial

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// The simulated hosts. All others accept at once.
const (
	hanging4, hanging6   = "192.0.2.8", "2001:db8::8"
	refusing4, refusing6 = "192.0.2.9", "2001:db8::9"
	oldHost, newHost     = "192.0.2.1", "192.0.2.2"

	slow = 5 * time.Second
)

var (
	errGone   = &net.DNSError{Err: "no such host", IsNotFound: true}
	errSilent = &net.DNSError{Err: "i/o timeout", IsTimeout: true}
)

type fakeConn struct {
	net.Conn
	to     netip.AddrPort
	closed atomic.Bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.to) }

func (c *fakeConn) Close() error {
	c.closed.Store(true)
	return nil
}

func fakeConnect(ctx context.Context, _, addr string) (net.Conn, error) {
	to := netip.MustParseAddrPort(addr)
	switch to.Addr().String() {
	case hanging4, hanging6:
		<-ctx.Done()
	case refusing4, refusing6:
		return nil, syscall.ECONNREFUSED
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return &fakeConn{to: to}, nil
}

// answer is what the simulated resolver does.
type answer struct {
	after time.Duration
	ips   []string
	err   error
}

func found(after time.Duration, ips ...string) answer { return answer{after: after, ips: ips} }

type answerKey struct{}

func fakeResolve(ctx context.Context, _ string) (ips []net.IPAddr, _ error) {
	a := ctx.Value(answerKey{}).(answer)
	select {
	case <-time.After(a.after):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for _, ip := range a.ips {
		ips = append(ips, net.IPAddr{IP: net.ParseIP(ip)})
	}
	return ips, a.err
}

// outcome describes a dial once its lookup has ended.
type outcome struct {
	host   string // empty after an error
	took   time.Duration
	closed bool
}

func (d *dialer) try(limit time.Duration, a answer) outcome {
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), answerKey{}, a), limit)
	began := time.Now()
	nc, err := d.dial(ctx, "cache:1")
	cancel()
	took := time.Since(began)
	time.Sleep(time.Minute)
	if err != nil {
		return outcome{took: took}
	}
	c := nc.(*fakeConn)
	return outcome{c.to.Addr().String(), took, c.closed.Load()}
}

func TestDial(t *testing.T) {
	const ms = time.Millisecond
	known := found(0, oldHost)
	for name, c := range map[string]struct {
		dials []answer
		want  outcome // of the last dial
	}{
		"no last answer":               {[]answer{found(slow, oldHost)}, outcome{"", time.Second, false}},
		"a late first answer":          {[]answer{found(900*ms, oldHost)}, outcome{oldHost, 900 * ms, false}},
		"a lookup outlives its dial":   {[]answer{found(slow, oldHost), found(slow, oldHost)}, outcome{oldHost, 500 * ms, false}},
		"a timely answer wins":         {[]answer{known, found(499*ms, newHost)}, outcome{newHost, 499 * ms, false}},
		"a timely failure stands":      {[]answer{known, {err: errSilent}}, outcome{}},
		"the address has changed":      {[]answer{known, found(slow, newHost)}, outcome{oldHost, 500 * ms, true}},
		"the dial after that change":   {[]answer{known, found(slow, newHost), found(slow, newHost)}, outcome{newHost, 500 * ms, false}},
		"an address was added":         {[]answer{known, found(slow, newHost, oldHost)}, outcome{oldHost, 500 * ms, false}},
		"the name is gone":             {[]answer{known, {slow, nil, errGone}}, outcome{oldHost, 500 * ms, true}},
		"the dial after it is gone":    {[]answer{known, {err: errGone}, found(slow, oldHost)}, outcome{"", time.Second, false}},
		"all name servers are silent":  {[]answer{known, {slow, nil, errSilent}, {slow, nil, errSilent}}, outcome{oldHost, 500 * ms, false}},
		"the last address hangs":       {[]answer{found(0, hanging4), found(700*ms, newHost)}, outcome{newHost, 700 * ms, false}},
		"the last address refuses":     {[]answer{found(0, refusing4), found(700*ms, newHost)}, outcome{newHost, 700 * ms, false}},
		"IPv6 hangs":                   {[]answer{found(0, hanging6, hanging6, refusing4, newHost)}, outcome{newHost, 300 * ms, false}},
		"IPv6 refuses":                 {[]answer{found(0, refusing6, newHost)}, outcome{newHost, 0, false}},
		"the first address is enough":  {[]answer{found(0, "2001:db8::1", newHost)}, outcome{"2001:db8::1", 0, false}},
		"all addresses refuse":         {[]answer{found(0, refusing6, refusing4)}, outcome{}},
		"an answer without an address": {[]answer{found(0)}, outcome{}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				d := dialer{resolve: fakeResolve, connect: fakeConnect}
				var got outcome
				for _, a := range c.dials {
					got = d.try(time.Second, a)
				}
				require.Equal(t, c.want, got)
			})
		})
	}
}

func TestAddressesShareALongDial(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		d := dialer{resolve: fakeResolve, connect: fakeConnect}
		require.Equal(t, outcome{newHost, 5 * time.Second, false}, d.try(10*time.Second, found(0, hanging4, newHost)))
	})
}

// The client and the peers write directly to the socket of a *net.TCPConn.
func TestARealConnection(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	_, port, err := net.SplitHostPort(ln.Addr().String())
	require.NoError(t, err)
	for _, host := range []string{"localhost", "127.0.0.1", ""} {
		nc, err := Dial(t.Context(), net.JoinHostPort(host, port))
		require.NoError(t, err)
		require.IsType(t, &net.TCPConn{}, nc)
		require.NoError(t, nc.Close())
	}
}
