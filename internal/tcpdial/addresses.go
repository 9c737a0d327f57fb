package tcpdial

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// net.Dialer takes no list of addresses, so this file tries them in its order, and with its times.
const (
	headStart  = 300 * time.Millisecond // of the preferred family, IPv6 or IPv4
	minAttempt = 2 * time.Second        // for one address, if the dial has that much time
)

// connectAny returns a connection to one of the addresses, or the error of the first. The family of that address has a head start.
func (d *dialer) connectAny(ctx context.Context, ips []net.IPAddr, port string) (net.Conn, error) {
	var preferred, others []string
	for _, ip := range ips {
		addr := net.JoinHostPort(ip.String(), port)
		if isIPv4(ip) == isIPv4(ips[0]) {
			preferred = append(preferred, addr)
		} else {
			others = append(others, addr)
		}
	}
	if len(preferred) == 0 {
		return nil, dialError(errors.New("the name has no address"))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	waiting, endWait := context.WithTimeout(ctx, headStart)
	var other net.Conn
	var fallback sync.WaitGroup
	fallback.Go(func() {
		<-waiting.Done()
		other, _ = d.connectInTurn(ctx, others, cancel) // the first address has the error to report
	})
	nc, err := d.connectInTurn(ctx, preferred, cancel)
	endWait()
	fallback.Wait()
	if other == nil {
		return nc, err
	}
	if nc != nil {
		_ = nc.Close() // both have connected at the same moment
	}
	return other, nil
}

func isIPv4(ip net.IPAddr) bool { return ip.IP.To4() != nil }

// connectInTurn tries one address after the other, and calls won if one connects. Otherwise it returns the first error.
func (d *dialer) connectInTurn(ctx context.Context, addrs []string, won func()) (net.Conn, error) {
	var first error
	for i, addr := range addrs {
		attempt, cancel := shareTime(ctx, len(addrs)-i)
		nc, err := d.connect(attempt, "tcp", addr)
		cancel()
		if err == nil {
			won()
			return nc, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// shareTime returns the context for the first of several attempts.
func shareTime(ctx context.Context, attempts int) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, max(time.Until(deadline)/time.Duration(attempts), minAttempt))
}
