package certs

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
)

// Role is what the holder of a certificate may do. It is an organizational unit of the subject, such
// as OU=leasecache-node, because every tool that issues certificates can set one.
type Role uint8

const (
	RoleNone   Role = iota // identifies nobody: an authority may also sign for other services
	RoleClient             // the common name is the name of a user
	RoleAdmin              // has all rights, except on the cluster port
	RoleNode               // may use the cluster port
)

func (r Role) String() string { return [...]string{"none", "client", "admin", "node"}[r] }

func (r Role) unit() string { return "leasecache-" + r.String() }

// RoleOf returns the role that a certificate claims. One with several has none.
func RoleOf(c *x509.Certificate) Role {
	found := RoleNone
	for r := RoleClient; r <= RoleNode; r++ {
		if slices.Contains(c.Subject.OrganizationalUnit, r.unit()) {
			if found != RoleNone {
				return RoleNone
			}
			found = r
		}
	}
	return found
}

// Identity returns the common name and the role of the other side's certificate, if it was verified
// and has a role.
func Identity(state tls.ConnectionState) (name string, role Role) {
	if len(state.VerifiedChains) == 0 {
		return "", RoleNone
	}
	leaf := state.VerifiedChains[0][0]
	role = RoleOf(leaf)
	if role == RoleNone {
		return "", RoleNone
	}
	return leaf.Subject.CommonName, role
}
