package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Store has the certificate, the key and the authorities of a node. A reload replaces all three or
// none, for new connections; open ones stay.
type Store struct {
	files   Files
	log     *slog.Logger
	current atomic.Pointer[material]
	notNode error // of the first certificate

	nodePace *pace // of the cluster port

	reloading sync.Mutex
}

// Open reads the files. Without Files.CA no certificate of others is trusted.
func Open(f Files, log *slog.Logger) (*Store, error) {
	m, err := f.load()
	if err != nil {
		return nil, err
	}
	s := &Store{files: f, log: log, notNode: m.checkNode(), nodePace: newPace()}
	s.current.Store(m)
	return s, nil
}

// CheckNode returns why other nodes would reject the certificate that Open has read. A server without
// other nodes can use any certificate.
func (s *Store) CheckNode() error { return s.notNode }

// Certificates returns the node's certificate, its intermediates, and the authorities; none of a nil Store.
func (s *Store) Certificates() []*x509.Certificate {
	if s == nil {
		return nil
	}
	m := s.current.Load()
	return slices.Concat(m.chain, m.authorities)
}

// Server returns the settings of a port, which follow reloads; nil of a nil Store. Those of a
// connection come from GetConfigForClient.
func (s *Store) Server(auth tls.ClientAuthType) *tls.Config {
	if s == nil {
		return nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, ClientAuth: auth,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.current.Load().server(auth), nil },
	}
}

// Reload reads the files again, and logs a change or a failure. It reports whether the Store now has what the files hold.
// A nil Store does nothing.
func (s *Store) Reload() bool {
	if s == nil {
		return false
	}
	err := s.reload()
	if err != nil {
		s.logFailure(err)
	}
	return err == nil
}

func (s *Store) logFailure(err error) {
	s.log.Error("cannot reload the certificates; keeping the previous ones", "error", err)
}

func (s *Store) reload() error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	c, err := s.files.read()
	if err != nil || c == s.current.Load().from {
		return err
	}
	m, err := s.files.parse(c)
	if err != nil {
		return err
	}
	if err := m.checkNode(); err != nil && s.notNode == nil {
		return fmt.Errorf("other nodes would reject %s: %w", s.files.Cert, err)
	}
	s.current.Store(m)
	s.log.Info("reloaded the certificates", "name", m.chain[0].Subject.CommonName, "expires", m.chain[0].NotAfter, "authorities", len(m.authorities))
	return nil
}

// Watch reloads changed files until ctx ends. It compares their contents, which works for every way
// to replace a file, and waits until they were the same twice, as a writer may not have finished.
// It also logs, once, that the certificate in use has expired.
func (s *Store) Watch(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	var before contents
	var logged string
	var expired *material
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if m := s.current.Load(); m != expired && s.logExpiry(m) {
			expired = m
		}
		if now, _ := s.files.read(); now != before { // reload reports an error that lasts
			before, logged = now, ""
		} else if err := s.reload(); err != nil && err.Error() != logged {
			logged = err.Error()
			s.logFailure(err)
		}
	}
}

// logExpiry reports whether the certificate has expired. Open connections stay, so the node looks well.
func (s *Store) logExpiry(m *material) bool {
	err := checkDates(m.chain[0])
	if err != nil {
		s.log.Error("new TLS connections fail until the certificate is replaced", "file", s.files.Cert, "error", err)
	}
	return err != nil
}
