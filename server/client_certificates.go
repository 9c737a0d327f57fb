package server

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// clientCertificates has the certificates that clients use. No other place knows them, and a client with open connections notices
// the end of its own only when a node restarts.
type clientCertificates struct {
	mu   sync.Mutex
	uses map[api.Certificate]*certificateUse
}

type certificateUse struct {
	open   int // connections
	opened time.Time
	closed time.Time
}

const (
	maxClientCertificates      = 256 // those that end first
	reportedClientCertificates = 16
	// certificateMemory is how long a certificate counts after its last connection, unless its user has come with a newer one.
	certificateMemory = 25 * time.Hour
)

func byEnd(a, b api.Certificate) int {
	return cmp.Or(a.NotAfter.Compare(b.NotAfter), cmp.Compare(a.Subject, b.Subject))
}

// open counts a connection. The caller passes the result to close.
func (t *clientCertificates) open(user string, end time.Time) *certificateUse {
	c := api.Certificate{Subject: user, NotAfter: end.UTC()}
	t.mu.Lock()
	defer t.mu.Unlock()
	use := t.uses[c]
	if use == nil {
		if use = new(certificateUse); t.uses == nil {
			t.uses = make(map[api.Certificate]*certificateUse)
		}
		t.uses[c] = use
	}
	use.open, use.opened = use.open+1, time.Now()
	if len(t.uses) > maxClientCertificates {
		if all := t.inUse(); len(all) > maxClientCertificates {
			delete(t.uses, all[maxClientCertificates])
		}
	}
	return use
}

func (t *clientCertificates) close(use *certificateUse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	use.open, use.closed = use.open-1, time.Now()
}

// inUse forgets the certificates that are not in use, and returns the others by their ends. The lock is held.
func (t *clientCertificates) inUse() []api.Certificate {
	all := slices.SortedFunc(maps.Keys(t.uses), byEnd)
	renewed := make(map[string]time.Time) // when a user came last with a certificate that ends later
	for _, c := range slices.Backward(all) {
		use := t.uses[c]
		if use.open == 0 && (time.Since(use.closed) > certificateMemory || renewed[c.Subject].After(use.opened)) {
			delete(t.uses, c)
		} else if use.opened.After(renewed[c.Subject]) {
			renewed[c.Subject] = use.opened
		}
	}
	return slices.DeleteFunc(all, func(c api.Certificate) bool { return t.uses[c] == nil })
}

// ClientCertificates returns a few of the certificates in use on the client port: those that end first.
func (s *Server) ClientCertificates() []api.Certificate {
	s.clientCerts.mu.Lock()
	defer s.clientCerts.mu.Unlock()
	all := s.clientCerts.inUse()
	return all[:min(len(all), reportedClientCertificates)]
}
