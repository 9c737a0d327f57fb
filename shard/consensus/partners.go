package consensus

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// A node that wants to give up its session first asks the other nodes whether they serve, because its own State may lag.

// servingNodes has the replies.
type servingNodes struct {
	asked time.Time

	mu     sync.Mutex
	served map[string]servingNode
}

// servingNode is the last reply by which a node gets its renewals.
type servingNode struct {
	at      time.Time
	unclean bool // see Journal
}

func (n servingNode) isRecent() bool { return time.Since(n.at) < 2*askOthersEvery }

// isClean reports whether a node has just replied that it serves, and that its journal has ended cleanly.
func (s *servingNodes) isClean(node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.served[node].isRecent() && !s.served[node].unclean
}

const askOthersEvery = 200 * time.Millisecond

// askOthers asks the other nodes what they serve. It does not wait for the replies.
func (a *agent) askOthers() {
	s := &a.serving
	if time.Since(s.asked) < askOthersEvery {
		return
	}
	s.asked = time.Now()
	for _, id := range a.n.others() {
		_ = a.n.pool.Call(peer.Call{ // the next round repeats it
			Node: id, Kind: peer.KindFind, Deadline: time.Now().Add(recent), Payload: [][]byte{[]byte("{}")},
			Done: func(reply []byte, _ bool, err error) {
				var w locations
				if err == nil && json.Unmarshal(reply, &w) == nil && !w.Unrenewed {
					s.mu.Lock()
					defer s.mu.Unlock()
					s.served[id] = servingNode{time.Now(), w.Unclean}
				}
			},
		})
	}
}

// servingNow returns the other nodes that have just replied that they get their renewals. It also asks them again.
func (a *agent) servingNow() (nodes []string) {
	a.askOthers()
	s := &a.serving
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, node := range s.served {
		if node.isRecent() {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

func (a *agent) othersServe() bool { return len(a.servingNow()) > 0 }

// hasLastCopies reports whether some durable values of the session are on no other node that serves and stays. Releasing the
// session would lose them, where the leader would have waited:
//
//	1 An owner and its backup stop at once, and run out of time. 2 Each relies on the other, and releases its session.
func (a *agent) hasLastCopies() (has bool) {
	if !a.backups.active() || a.session == 0 {
		return false
	}
	serving := a.servingNow()
	a.n.fsm.view(func(st *control.State) {
		has = slices.ContainsFunc(st.Partners(a.session), func(id shard.Session) bool {
			partner := st.Sessions[id]
			return partner.Draining || st.Members[partner.Node].Session != id || !slices.Contains(serving, partner.Node)
		})
	})
	return has
}
