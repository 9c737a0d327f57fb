package consensus

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// A name of --join does not resolve yet, and may be this node's own. The advice to start a node without
// --join would make two clusters.
func TestWaitingForItsOwnName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		o.start(o.config("n1", "a:1", "b:1").at("a"))
		c := o.config("n2", "a:1", "b:1").at("b")
		known := time.Now().Add(10 * time.Second)
		c.lookup = func(_ context.Context, host string) ([]string, error) {
			if host == "b" && time.Now().Before(known) {
				return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
			}
			return []string{host}, nil
		}
		n := o.start(c)
		time.Sleep(5 * time.Second)
		require.Equal(t, "--join b:1: lookup b: no such host", n.Waiting())
		o.allServed(20 * time.Second)
	})
}

// While a name server does not reply, each error has another local port. The log has it once.
func TestWaitingForANameIsLoggedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var log logBuffer
		port := 50000
		c := o.config("n1", "n2.cache:1")
		c.Logger = log.logger()
		c.lookup = func(_ context.Context, host string) ([]string, error) {
			port++
			return nil, &net.DNSError{Name: host, Server: "10.0.0.9:53", Err: fmt.Sprintf("read udp 10.0.0.1:%d->10.0.0.9:53: i/o timeout", port)}
		}
		n := o.start(c)
		time.Sleep(time.Minute)
		require.Contains(t, n.Waiting(), "lookup n2.cache on 10.0.0.9:53: read udp 10.0.0.9:53: i/o timeout")
		require.Equal(t, 1, log.count("has not joined a cluster"))
	})
}

// A service in Kubernetes must have the addresses of all nodes: one without a cluster IP, that also has the
// nodes that are not ready. A node that waits says what is wrong.
func TestWaitingForAServiceWithoutAllNodes(t *testing.T) {
	for want, lookup := range map[string]func(context.Context, string) ([]string, error){
		"found 1 of the 3 nodes that form the cluster; --join all:1: lookup all: no such host": func(context.Context, string) ([]string, error) {
			return nil, &net.DNSError{Name: "all", Err: "no such host", IsNotFound: true}
		},
		"found 2 of the 3 nodes that form the cluster; --join has too few addresses for that (1)": func(context.Context, string) ([]string, error) {
			return []string{"a"}, nil
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			o := newObserver(t)
			var n *running
			for _, host := range []string{"a", "b"} {
				c := o.config("n"+host, "all:1").at(host)
				c.BootstrapExpect, c.lookup = 3, lookup
				n = o.start(c)
			}
			time.Sleep(5 * time.Second)
			require.Equal(t, want, n.Waiting())
		})
	}
}

func TestJoiningPastASilentNameServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		for _, host := range []string{"a", "b", "c"} {
			c := o.config("n"+host, "a:1", "b:1", "c:1").at(host)
			c.lookup = func(ctx context.Context, host string) ([]string, error) {
				select {
				case <-time.After(5100 * time.Millisecond):
					return []string{host}, nil
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
			o.start(c)
		}
		o.allServed(40 * time.Second)
	})
}
