// Package netlab provides networks for tests, with connections that a test can cut: nodes in network namespaces of their
// own, with a router between them. The test itself reaches all nodes at all times.
//
// The router drops packets silently, in one direction or in both, so a connection over a cut cable hangs, as in a real
// network.
//
// It needs Linux, the command ip, and root's rights.
package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasecache/leasecache/internal/test/process"
)

// Required names the variable that, if it is 1, makes tests fail without such a network. Otherwise they are skipped.
const Required = "LEASECACHE_REQUIRE_NETNS"

// TB is the part of testing.TB that a Lab needs. A program that is no test can implement it.
type TB interface {
	Helper()
	Cleanup(func())
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// Lab is a network.
//
// Each node shares a /30 with the router, and so does the test. All are in one /24 of 198.18.0.0/15, which is reserved for
// network tests (RFC 2544).
type Lab struct {
	t      TB
	number int    // in this process
	name   string // prefix of all names
	link   string // the test's end of its cable
	third  string // "198.18.7.", the start of all addresses
	nodes  int
	cuts   map[cut]bool
	remove []func()
}

var labs atomic.Int64 // of this process

// New makes a network. It is removed when the test ends.
func New(t testing.TB, nodes int) *Lab {
	t.Helper()
	process.NeedsInstalled(t, "the command ip, and root")
	l, err := Try(t, nodes)
	if err != nil {
		t.Skip(err)
	}
	return l
}

// Try is New, but returns an error where New skips the test.
func Try(t TB, nodes int) (*Lab, error) {
	t.Helper()
	if nodes < 1 || nodes > 60 {
		t.Fatalf("%d nodes do not fit into the network of a test", nodes)
	}
	number := int(labs.Add(1))
	l := &Lab{t: t, number: number, nodes: nodes, cuts: make(map[cut]bool)}
	l.name, l.link = fmt.Sprintf("lcl%d-%d", os.Getpid(), number), fmt.Sprintf("lcl%d-%d", os.Getpid(), number%1000)
	sweep()
	t.Cleanup(l.close)
	if err := l.build(); err != nil {
		l.close()
		if os.Getenv(Required) == "1" {
			t.Fatalf("cannot make a network: %v", err)
		}
		return nil, fmt.Errorf("cannot make a network: %w", err)
	}
	return l, nil
}

// close removes what was made.
func (l *Lab) close() {
	for _, v := range slices.Backward(l.remove) {
		v()
	}
	l.remove = nil
}

func (l *Lab) build() error {
	router, err := l.space("r")
	if err != nil {
		return err
	}
	if err := ip("netns", "exec", router, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"); err != nil {
		return err
	}
	// A name has at most 15 letters. The kernel would remove the link with the router's namespace, but later.
	l.remove = append(l.remove, func() { _ = ip("link", "del", l.link) })
	if err := ip("link", "add", l.link, "type", "veth", "peer", "name", "test", "netns", router); err != nil {
		return err
	}
	if err := l.subnet(); err != nil {
		return err
	}
	if err := l.up("", l.link, 0, 2); err != nil {
		return err
	}
	if err := l.up(router, "test", 0, 1); err != nil {
		return err
	}
	for i := range l.nodes {
		space, err := l.space(strconv.Itoa(i))
		if err != nil {
			return err
		}
		port := "node" + strconv.Itoa(i)
		if err := ip("link", "add", "eth0", "netns", space, "type", "veth", "peer", "name", port, "netns", router); err != nil {
			return err
		}
		if err := l.up(router, port, i+1, 1); err != nil {
			return err
		}
		if err := l.up(space, "eth0", i+1, 2); err != nil {
			return err
		}
		if err := ip("-n", space, "route", "add", "default", "via", l.addr(i+1, 1)); err != nil {
			return err
		}
	}
	return ip("route", "add", l.third+"0/24", "via", l.addr(0, 1))
}

// space makes a namespace.
func (l *Lab) space(suffix string) (string, error) {
	name := l.name + "-" + suffix
	l.remove = append(l.remove, func() { _ = ip("netns", "del", name) }) // with its contents
	if err := ip("netns", "add", name); err != nil {
		return "", err
	}
	return name, ip("-n", name, "link", "set", "lo", "up")
}

// subnet finds a /24 that no other process on this machine uses.
func (l *Lab) subnet() error {
	for try := range 512 {
		n := (os.Getpid() + l.number*7 + try) % 512
		// The socket is a lock: only one process can have it, until it ends.
		held, err := net.Listen("unix", fmt.Sprintf("@leasecache-netlab-%d", n))
		if err != nil {
			continue
		}
		l.third = fmt.Sprintf("198.%d.%d.", 18+n/256, n%256)
		out, listed := exec.Command("ip", "-o", "address", "show", "to", l.third+"0/24").Output()
		if listed == nil && len(strings.TrimSpace(string(out))) > 0 {
			_ = held.Close()
			continue
		}
		l.remove = append(l.remove, func() { _ = held.Close() })
		return nil
	}
	return errors.New("all networks of 198.18.0.0/15 are taken")
}

// up sets an interface's address and starts it.
func (l *Lab) up(space, link string, cable, end int) error {
	in := []string{}
	if space != "" {
		in = []string{"-n", space}
	}
	if err := ip(append(in, "address", "add", l.addr(cable, end)+"/30", "dev", link)...); err != nil {
		return err
	}
	return ip(append(in, "link", "set", link, "up")...)
}

// addr is the address of an end of a cable: 1 is the router's end. Cable 0 is that of the test.
func (l *Lab) addr(cable, end int) string { return l.third + strconv.Itoa(4*cable+end) }

// Addr is the address of a node.
func (l *Lab) Addr(node int) string { return l.addr(node+1, 2) }

// Under is the start of a command line that runs the rest of it at a node, with the same process id.
func (l *Lab) Under(node int) []string {
	return []string{"ip", "netns", "exec", l.name + "-" + strconv.Itoa(node)}
}

// cut is for one port of the receiver, or for all packets if that is 0.
type cut struct{ from, to, port int }

// Cut drops all packets from one node to another. The other direction still works.
func (l *Lab) Cut(from, to int) {
	l.t.Helper()
	l.add(cut{from: from, to: to})
}

// CutPort drops the packets from one node to a TCP port of another, as a firewall does. That node's own connections still work.
func (l *Lab) CutPort(from, to, port int) {
	l.t.Helper()
	l.add(cut{from, to, port})
}

func (l *Lab) add(c cut) {
	l.t.Helper()
	if l.cuts[c] {
		return
	}
	if err := l.rule("add", c); err != nil {
		l.t.Fatal(err)
	}
	l.cuts[c] = true
}

// CutBoth drops all packets between two nodes.
func (l *Lab) CutBoth(a, b int) {
	l.t.Helper()
	l.Cut(a, b)
	l.Cut(b, a)
}

// Heal ends all cuts.
func (l *Lab) Heal() {
	l.t.Helper()
	for c := range l.cuts {
		if err := l.rule("del", c); err != nil {
			l.t.Fatal(err)
		}
		delete(l.cuts, c)
	}
}

func (l *Lab) rule(verb string, c cut) error {
	args := []string{"-n", l.name + "-r", "rule", verb, "from", l.Addr(c.from), "to", l.Addr(c.to)}
	if c.port != 0 {
		args = append(args, "ipproto", "tcp", "dport", strconv.Itoa(c.port))
	}
	return ip(append(args, "blackhole")...)
}

// sweep removes the namespaces of processes that were killed.
func sweep() {
	left, err := filepath.Glob("/run/netns/lcl*-*")
	if err != nil {
		return
	}
	for _, path := range left {
		name := filepath.Base(path)
		pid, _, _ := strings.Cut(strings.TrimPrefix(name, "lcl"), "-")
		if _, err := os.Stat("/proc/" + pid); os.IsNotExist(err) {
			_ = ip("netns", "del", name) // another process may do it at the same time
		}
	}
}

// ipLimit limits a command, which takes some milliseconds.
const ipLimit = 10 * time.Second

func ip(args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), ipLimit)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "ip", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
