package process

import "net/http"

// Tests send requests only to nodes on this machine. net/http bypasses HTTP_PROXY for loopback, but not for a node that
// listens on all addresses or in a network namespace.
func init() {
	http.DefaultTransport.(*http.Transport).Proxy = nil
}
