package consensus

import (
	"cmp"
	"encoding/json"
	"maps"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard/control"
)

// olderRelease stands for the releases that do not report their version. They know no users.
const olderRelease = "older"

// releases has the versions of the members' programs. They are not in the log, because older releases end at an entry that
// they do not know.
type releases struct {
	mu sync.Mutex
	of map[string]release
}

type release struct {
	life    uint64 // of the process that was registered when the node was asked
	version string
}

// releaseOf returns the version of a member's newest process, or "" if it has not replied.
func (n *Node) releaseOf(id string, m control.Member) string {
	if id == n.id.Node {
		return n.cfg.Release
	}
	n.releases.mu.Lock()
	defer n.releases.mu.Unlock()
	if r := n.releases.of[id]; r.life == m.Life {
		return r.version
	}
	return ""
}

// askReleases asks the running members whose version is not known. It does not wait for their replies.
func (n *Node) askReleases() {
	var members map[string]control.Member
	n.fsm.view(func(st *control.State) { members = maps.Clone(st.Members) })
	n.releases.mu.Lock()
	maps.DeleteFunc(n.releases.of, func(id string, _ release) bool { return members[id].Birth == "" })
	n.releases.mu.Unlock()
	for id, m := range members {
		if id == n.id.Node || m.Session == 0 || n.releaseOf(id, m) != "" {
			continue
		}
		_ = n.pool.Call(peer.Call{ // the next call repeats it
			Node: id, Kind: peer.KindFind, Deadline: time.Now().Add(recent), Payload: [][]byte{[]byte("{}")},
			Done: func(reply []byte, _ bool, err error) {
				var w locations
				if err != nil || json.Unmarshal(reply, &w) != nil {
					return
				}
				n.releases.mu.Lock()
				defer n.releases.mu.Unlock()
				n.releases.of[id] = release{m.Life, cmp.Or(w.Release, olderRelease)}
			},
		})
	}
}
