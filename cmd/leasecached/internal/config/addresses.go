package config

import "net"

// IsLoopback reports whether only this machine can reach the address. Of all names
// only localhost counts, because DNS may change the others.
func IsLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// IsWildcard reports whether a listening address stands for all addresses of the
// machine. Other nodes cannot connect to such an address.
func IsWildcard(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// samePort reports whether a process cannot listen on both addresses.
func samePort(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB || portA == "0" {
		return false
	}
	return hostA == hostB || IsWildcard(a) || IsWildcard(b) || hostA == "localhost" && IsLoopback(b) || hostB == "localhost" && IsLoopback(a)
}
