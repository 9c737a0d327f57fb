package consensus

import (
	"context"
	"encoding/json"
	"net"
	"time"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard"
)

// claimWait is how long a node that forms a cluster first listens for members of another one.
// It only saves clients from a cluster that would end at the first claim.
const claimWait = 2 * findEvery

// A claim tells the node at the address of a member that its data directory is not the member's:
//
//	1 n1 formed the cluster, so it has no --join. 2 Its disk is replaced. 3 It starts as before,
//	  and would form a second cluster, with other values under the same keys.
//
// A node that has served nothing ends at any claim. One that is alone in its cluster ends when
// the other cluster serves; otherwise a forgotten machine could stop a live node.
type claim struct {
	Cluster, Node string // the member that should be at the address
	Serves        bool   // the cluster has a leader
	At            string // cluster address of the node that claims
}

// claimAddress sends a claim to what replied at the address of a member.
func (n *Node) claimAddress(member, addr string, there peer.Hello) {
	birth, known := n.known(member)
	if !known || birth == there.Birth || !n.startClaim(addr) {
		return
	}
	n.spawn(func() {
		defer n.endClaim(addr)
		data, err := json.Marshal(claim{Cluster: n.id.Cluster, Node: member, Serves: n.leaderID() != "", At: n.advertisedAddr()})
		if err != nil {
			n.end(err)
			return
		}
		ctx, cancel := n.untilEnded()
		defer cancel()
		ctx, cancel = context.WithTimeout(ctx, recent)
		defer cancel()
		// Members of two clusters reject each other, so the claim comes from a node without one.
		hello := peer.Hello{Node: newID(), Birth: n.id.Birth}
		cfg := peer.Config{Hello: func() peer.Hello { return hello }, CheckName: shard.CheckName, Dial: n.cfg.dial, TLS: n.cfg.TLS, MaxPayload: n.peers.MaxPayload}
		_, _, _ = peer.Exchange(ctx, cfg, addr, peer.KindClaim, data) // the next connection repeats it
	})
}

// startClaim reports whether no claim to the address is under way.
func (n *Node) startClaim(addr string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.claims[addr] {
		return false
	}
	if n.claims == nil {
		n.claims = make(map[string]bool)
	}
	n.claims[addr] = true
	return true
}

func (n *Node) endClaim(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.claims, addr)
}

// receiveClaim is the other side.
func (n *Node) receiveClaim(data []byte) {
	var c claim
	if json.Unmarshal(data, &c) != nil || n.picksPort() {
		return
	}
	if !isClosed(n.started) {
		select {
		case n.claimed <- c:
		default:
		}
		return
	}
	members := n.servers()
	switch {
	case !c.Serves:
	case len(members) > 1:
		// The other cluster's nodes connect several times a second.
		if omitted, ok := n.claimLog.Allow(time.Now()); ok {
			n.cfg.Logger.Error("another cluster expects one of its nodes at this address: remove it there with `leasectl forget`", "cluster", c.Cluster, "node", c.Node, "by", c.At, omitted)
		}
	default:
		n.endIn(claimed, errClaimed(c))
	}
}

// picksPort reports whether the port is another one at each start. Then a claim is for a node
// that had it before.
func (n *Node) picksPort() bool {
	_, port, err := net.SplitHostPort(n.cfg.Cluster)
	return err == nil && port == "0"
}

// waitForClaims returns an error if a member of another cluster claims this node's address.
func (n *Node) waitForClaims(ctx context.Context) error {
	if n.picksPort() || n.takeover != nil {
		return nil
	}
	n.servePort()
	select {
	case c := <-n.claimed:
		return errClaimed(c)
	case <-time.After(claimWait):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func errClaimed(c claim) error {
	return mismatchf("cluster %s has its node %s at this address, with another data directory than this one: "+
		"to replace %s, run `leasectl forget %s` on another node, and start this one on an empty directory with --join %s; "+
		"to keep this node out of that cluster, only run `leasectl forget %s` there", c.Cluster, c.Node, c.Node, c.Node, c.At, c.Node)
}
