package client

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/leasecache/leasecache/internal/redact"
	"github.com/leasecache/leasecache/internal/tcpdial"
)

// fillAddrs puts all addresses into Addrs, without repetitions, and sets the Dial for them.
func (o *Options) fillAddrs() error {
	list := o.Addrs
	if o.Addr != "" || len(list) == 0 {
		list = append([]string{cmp.Or(o.Addr, "127.0.0.1:11211")}, list...)
	}
	o.Addrs = nil
	for i, addr := range list {
		if slices.Contains(list[:i], addr) {
			continue
		}
		_, _, malformed := net.SplitHostPort(addr)
		login := redact.CheckAddress(addr)
		switch {
		case login != nil && (malformed != nil || o.Dial == nil):
			return fmt.Errorf("%w: address %w; set Options.Username and Options.Password", ErrInvalid, login)
		case malformed != nil:
			return fmt.Errorf("%w: address %q is not HOST:PORT: %w", ErrInvalid, addr, malformed)
		case login != nil:
			addr = o.hideLogin(addr)
		}
		o.Addrs = append(o.Addrs, addr)
	}
	if o.Dial == nil {
		o.Dial = tcpdial.Dial
	}
	return nil
}

// hideLogin returns the address that errors, logs and metrics show. The user's Dial still gets the original, which it may
// need for a tunnel.
func (o *Options) hideLogin(original string) string {
	shown := redact.Address(original)
	if slices.Contains(o.Addrs, shown) { // they differ only in their logins
		shown = fmt.Sprint(len(o.Addrs)+1, "-", shown)
	}
	dial := o.Dial
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if addr == shown {
			addr = original
		}
		return dial(ctx, addr)
	}
	return shown
}
