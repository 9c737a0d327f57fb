package system

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestForwardedWire runs scripts against a node that owns no shard and forwards every request. Clients
// must see no difference. It omits scripts about commands that each node executes itself (stats, watch,
// lm, ln), scripts that restart the server, and lg-park-end: the owner grants the lease to a reader that has
// closed its connection to the forwarding node, which releases it a moment later.
func TestForwardedWire(t *testing.T) {
	process.NeedsCluster(t)
	process.Binary(t, "leasecached")
	for _, pattern := range []string{
		"classic-[cens]*e.txt", "keys-classic.txt", "ld.txt", "lf.txt", "lg-[dksv]*.txt", "lg-park.txt", "lg-p[ei]*.txt", "ls-*.txt", "lt.txt", "lw-*.txt",
		"malformed.txt", "mcrouter.txt", "meta.txt", "mutations-void.txt", "quarantine-classic.txt", "stall.txt",
	} {
		for name, script := range scripts(t, pattern) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				require.NoError(t, script.Run(&forwardingNode{t: t}))
			})
		}
	}
}

// forwardingNode is a node that owns no shard and forwards every request.
type forwardingNode struct {
	t    *testing.T
	node *process.Process
}

func (p *forwardingNode) Start(flags []string) (string, error) {
	// On a busy machine a short session may expire. The last flag of a name applies.
	with := process.Options{Flags: append(append(faultFlags(), "--session-ttl", "30s"), flags...)}
	c := process.StartCluster(p.t, with, with)
	c.AwaitEven()
	drain(p.t, c, 0, 0)
	p.node = c.Nodes[0]
	return c.Listen(0), nil
}

var errNotHere = errors.New("scripts cannot stop a forwarding node")

func (p *forwardingNode) Stop() error             { return errNotHere }
func (p *forwardingNode) Kill() error             { return errNotHere }
func (p *forwardingNode) Logged(text string) bool { return strings.Contains(p.node.Log(), text) }
