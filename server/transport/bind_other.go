//go:build !linux

package transport

import "net"

// bindTCP listens at once, because kqueue may miss the connections of a socket that began to listen after it was registered.
func bindTCP(network, address string) (net.Listener, error) { return net.Listen(network, address) }

func listenTCP(net.Listener) error { return nil }
