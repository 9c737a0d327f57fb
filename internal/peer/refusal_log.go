package peer

import "github.com/leasecache/leasecache/internal/loglimit"

// The other side chooses parts of a reason, such as the name in a certificate, so it can make each one a new one. These limit
// what the cluster port logs in a minute.
const (
	maxRefusalLines       = 256
	maxRefusalLinesOfHost = 16
	maxRefusalText        = 1024
)

// newRefusalLog returns the limiter for a listener's refusals and errors. Its sources are hosts.
func newRefusalLog() *loglimit.Keyed {
	return loglimit.NewKeyed(maxRefusalLines, maxRefusalLinesOfHost)
}
