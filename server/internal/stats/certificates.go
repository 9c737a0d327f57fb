package stats

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// Certificates has the certificates that clients use. No other place knows them, and a client with open connections notices
// the end of its own only when a node restarts.
type Certificates struct {
	mu   sync.Mutex
	uses map[api.Certificate]*CertificateUse
}

// CertificateUse is the connections with one certificate.
type CertificateUse struct {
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

// Open counts a connection. The caller passes the result to Close.
func (t *Certificates) Open(user string, end time.Time) *CertificateUse {
	c := api.Certificate{Subject: user, NotAfter: end.UTC()}
	t.mu.Lock()
	defer t.mu.Unlock()
	use := t.uses[c]
	if use == nil {
		use = new(CertificateUse)
		if t.uses == nil {
			t.uses = make(map[api.Certificate]*CertificateUse)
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

// Close counts the end of a connection.
func (t *Certificates) Close(use *CertificateUse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	use.open, use.closed = use.open-1, time.Now()
}

// inUse forgets the certificates that are not in use, and returns the others by their ends. The lock is held.
func (t *Certificates) inUse() []api.Certificate {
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

// First returns a few of the certificates in use: those that end first.
func (t *Certificates) First() []api.Certificate {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.inUse()
	return all[:min(len(all), reportedClientCertificates)]
}
