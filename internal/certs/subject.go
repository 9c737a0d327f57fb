package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"regexp"
	"slices"
)

// Subject is the holder of a certificate.
type Subject struct {
	Role  Role
	Name  string
	Hosts []string // of a node: the names and IP addresses at which clients reach it
}

var (
	validName = regexp.MustCompile(`^\w[\w.@-]{0,63}$`) // also the name of a directory
	validHost = regexp.MustCompile(`^(\*\.)?\w[\w-]{0,62}(\.\w[\w-]{0,62})*$`)
)

// Check returns why no certificate can be issued for the subject.
func (s Subject) Check() error {
	if !validName.MatchString(s.Name) {
		return fmt.Errorf("%.80q is not a name: use up to 64 letters, digits and _.@-, and begin with a letter or digit", s.Name)
	}
	for _, host := range s.Hosts {
		if ip := net.ParseIP(host); ip.IsUnspecified() || ip == nil && !validHost.MatchString(host) {
			return fmt.Errorf("%.80q is not a host such as 10.0.0.1, n1.example.com or *.example.com, without a port", host)
		}
	}
	return nil
}

// template lets only nodes be servers, so no client can pose as one. It adds loopback to their hosts,
// for leasectl and health checks on the node's machine.
func (s Subject) template() *x509.Certificate {
	c := &x509.Certificate{
		Subject:  pkix.Name{CommonName: s.Name, OrganizationalUnit: []string{s.Role.unit()}},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	if s.Role != RoleNode {
		return c
	}
	c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	hosts := append([]string{"localhost", "127.0.0.1", "::1"}, s.Hosts...)
	slices.Sort(hosts)
	for _, host := range slices.Compact(hosts) {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return c
}

// SubjectOf returns the holder that a certificate names.
func SubjectOf(c *x509.Certificate) Subject {
	s := Subject{Role: RoleOf(c), Name: c.Subject.CommonName, Hosts: slices.Clone(c.DNSNames)}
	for _, ip := range c.IPAddresses {
		s.Hosts = append(s.Hosts, ip.String())
	}
	return s
}
