// Package tcpdial opens TCP connections to host names, also while a name server is slow.
//
// A resolver waits five seconds for a silent name server before it asks the next one, which is longer than a dial may take. So:
//
//  1. Each dial begins a lookup, which outlives the dial. Its answer becomes the name's last answer.
//  2. A dial uses the last answer only if its lookup is still running after half of the dial's time.
//  3. That connection is closed if the lookup then answers without its address, which may now lead to another cache.
//  4. A name that no longer exists has no last answer. Any other failure of a lookup changes nothing.
package tcpdial

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/redact"
)

// Dial connects to HOST:PORT, and returns a *net.TCPConn. If ctx has no deadline, Dial always waits for its lookup.
func Dial(ctx context.Context, addr string) (net.Conn, error) {
	if err := redact.CheckAddress(addr); err != nil { // or the password would go to a name server, and into the error
		return nil, dialError(err)
	}
	return system.dial(ctx, addr)
}

var system = dialer{resolve: resolve, connect: new(net.Dialer).DialContext}

// dialer has the last answers, and the effects that tests replace.
type dialer struct {
	resolve     func(ctx context.Context, host string) ([]net.IPAddr, error)
	connect     func(ctx context.Context, network, addr string) (net.Conn, error)
	lastAnswers sync.Map // []net.IPAddr by host
}

// resolve asks a copy of the default resolver. The original would join a running lookup, so one lost packet would fail all dials
// for five seconds.
func resolve(ctx context.Context, host string) ([]net.IPAddr, error) {
	original := net.DefaultResolver
	resolver := net.Resolver{PreferGo: original.PreferGo, StrictErrors: original.StrictErrors, Dial: original.Dial}
	return resolver.LookupIPAddr(ctx, host)
}

func (d *dialer) dial(ctx context.Context, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || !isName(host) {
		return d.connect(ctx, "tcp", addr)
	}
	l := d.beginLookup(ctx, host)
	var late <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok {
		late = time.After(time.Until(deadline) / 2)
	}
	var lastAnswerErr error
	for {
		select {
		case <-l.ended.Done():
			if l.err != nil {
				return nil, dialError(l.err)
			}
			return d.connectAny(ctx, l.ips, port)
		case <-late:
			nc, err := d.connectLast(ctx, l, port)
			if nc != nil {
				return nc, nil
			}
			lastAnswerErr = err // the lookup may still bring a better address
		case <-ctx.Done():
			return nil, cmp.Or(lastAnswerErr, unanswered(host, ctx.Err()))
		}
	}
}

func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}

// lookup is one question to the resolver. ips and err may be read once it has ended.
type lookup struct {
	host  string
	ended context.Context
	ips   []net.IPAddr
	err   error
}

// beginLookup starts a lookup that only the resolver's own timeouts limit.
func (d *dialer) beginLookup(ctx context.Context, host string) *lookup {
	ended, end := context.WithCancel(context.Background())
	l := &lookup{host: host, ended: ended}
	go func() {
		defer end()
		l.ips, l.err = d.resolve(context.WithoutCancel(ctx), host)
		switch {
		case l.err == nil:
			d.lastAnswers.Store(host, l.ips)
		case isNotFound(l.err):
			d.lastAnswers.Delete(host)
		}
	}()
	return l
}

// connectLast tries the last answer for as long as the lookup runs. Both results are nil if there is no last answer.
func (d *dialer) connectLast(ctx context.Context, l *lookup, port string) (net.Conn, error) {
	last, ok := d.lastAnswers.Load(l.host)
	if !ok {
		return nil, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(l.ended, cancel)
	nc, err := d.connectAny(ctx, last.([]net.IPAddr), port)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(l.ended, func() {
		if l.excludes(nc.RemoteAddr().(*net.TCPAddr).IP) {
			_ = nc.Close() // its user may have closed it already
		}
	})
	return nc, nil
}

// excludes reports whether the lookup has answered that the name does not have an address.
func (l *lookup) excludes(ip net.IP) bool {
	if l.err != nil {
		return isNotFound(l.err)
	}
	return !slices.ContainsFunc(l.ips, func(a net.IPAddr) bool { return a.IP.Equal(ip) })
}

func isNotFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}

// unanswered returns the error of a dial whose context has ended before its lookup.
func unanswered(host string, cause error) error {
	isTimeout := errors.Is(cause, context.DeadlineExceeded)
	return dialError(&net.DNSError{Err: "no name server has answered yet", Name: host, UnwrapErr: cause, IsTimeout: isTimeout})
}

// dialError wraps an error, as net.Dialer does.
func dialError(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
