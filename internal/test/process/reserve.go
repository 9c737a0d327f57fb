package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
)

// Reserve is ReserveAddr for a caller that is not a test. The port belongs to it until it calls release, once.
func Reserve() (port int, release func(), err error) { return reserve(0) }

// ReserveAddr returns a loopback address that belongs to the test until it ends. A server that the
// test starts can listen there, end, and listen there again. While none does, connections are refused.
func ReserveAddr(t TB) string {
	t.Helper()
	port, release, err := reserve(0)
	if err != nil {
		t.Fatalf("cannot reserve a port: %v", err)
	}
	t.Cleanup(release)
	return loopback(port)
}

// ReservePorts is ReserveAddr for a program that derives its ports from one number: with 0, 1 and 10
// it returns a port n, and reserves n, n+1 and n+10.
func ReservePorts(t TB, offsets ...int) int {
	t.Helper()
	var errs []error
	for range 100 {
		// Linux gives the ports from 32768 on to outgoing connections.
		first := 30000 + rand.IntN(2768-slices.Max(offsets))
		if err := reserveAll(t, first, offsets); err != nil {
			errs = append(errs, err)
			continue
		}
		return first
	}
	t.Fatalf("cannot reserve ports: %v", errors.Join(errs...))
	return 0
}

func reserveAll(t TB, first int, offsets []int) error {
	var releases []func()
	for _, offset := range offsets {
		_, release, err := reserve(first + offset)
		if err != nil {
			for _, release := range releases {
				release()
			}
			return fmt.Errorf("port %d: %w", first+offset, err)
		}
		releases = append(releases, release)
	}
	for _, release := range releases {
		t.Cleanup(release)
	}
	return nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
