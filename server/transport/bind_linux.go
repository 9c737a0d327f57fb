package transport

import (
	"errors"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// bindTCP is net.Listen without its last step, which package net cannot leave out. The port refuses connections until listenTCP.
func bindTCP(network, address string) (net.Listener, error) {
	addr, err := net.ResolveTCPAddr(network, address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	ln, err := bindSocket(addr, network == "tcp6")
	if addr.IP == nil && errors.Is(err, unix.EAFNOSUPPORT) { // all addresses, on a machine without IPv6
		ln, err = bindSocket(&net.TCPAddr{IP: net.IPv4zero, Port: addr.Port}, false)
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: addr, Err: err}
	}
	return ln, nil
}

func bindSocket(addr *net.TCPAddr, onlyIPv6 bool) (net.Listener, error) {
	domain, sockaddr := sockaddrOf(addr)
	fd, err := unix.Socket(domain, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	file := os.NewFile(uintptr(fd), addr.String())
	defer file.Close() // the listener has a duplicate
	err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	if err == nil && domain == unix.AF_INET6 {
		option := 0
		if onlyIPv6 {
			option = 1
		}
		err = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, option)
	}
	if err != nil {
		return nil, os.NewSyscallError("setsockopt", err)
	}
	if err := unix.Bind(fd, sockaddr); err != nil {
		return nil, os.NewSyscallError("bind", err)
	}
	return net.FileListener(file)
}

func sockaddrOf(addr *net.TCPAddr) (domain int, _ unix.Sockaddr) {
	if ip := addr.IP.To4(); ip != nil {
		return unix.AF_INET, &unix.SockaddrInet4{Port: addr.Port, Addr: [4]byte(ip)}
	}
	sockaddr := &unix.SockaddrInet6{Port: addr.Port}
	copy(sockaddr.Addr[:], addr.IP)
	if zone, err := net.InterfaceByName(addr.Zone); err == nil {
		sockaddr.ZoneId = uint32(zone.Index)
	} else if index, err := strconv.ParseUint(addr.Zone, 10, 32); err == nil {
		sockaddr.ZoneId = uint32(index)
	}
	return unix.AF_INET6, sockaddr
}

// listenTCP lets clients connect to a listener of bindTCP. It ignores a Unix socket.
func listenTCP(ln net.Listener) error {
	port, isTCP := ln.(*net.TCPListener)
	if !isTCP {
		return nil
	}
	socket, err := port.SyscallConn()
	if err != nil {
		return err
	}
	if closed := socket.Control(func(fd uintptr) { err = unix.Listen(int(fd), backlog) }); closed != nil {
		return closed
	}
	if err != nil {
		return &net.OpError{Op: "listen", Net: "tcp", Addr: ln.Addr(), Err: os.NewSyscallError("listen", err)}
	}
	return nil
}
