package consensus

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard/control"
)

// olderRelease stands for the releases that do not report their version. They know no users.
const olderRelease = "older"

// releases has the versions of the members' programs, and their zones. They are not in the log, because older releases end at an entry that
// they do not know.
type releases struct {
	mu sync.Mutex
	of map[string]release
}

type release struct {
	life    uint64 // of the process that was registered when the node was asked
	version string
	kinds   int // see locations
	zone    string
}

// releaseOf returns the release of a member's newest process, without a version if it has not replied.
func (n *Node) releaseOf(id string, m control.Member) release {
	if id == n.id.Node {
		return release{m.Life, n.cfg.Release, n.knownKinds(), n.cfg.Zone}
	}
	n.releases.mu.Lock()
	defer n.releases.mu.Unlock()
	if r := n.releases.of[id]; r.life == m.Life {
		return r
	}
	return release{}
}

// zoneOf returns the zone that a member has named last, also in a former process.
func (n *Node) zoneOf(id string) (zone string, known bool) {
	if id == n.id.Node {
		return n.cfg.Zone, true
	}
	n.releases.mu.Lock()
	defer n.releases.mu.Unlock()
	r, known := n.releases.of[id]
	return r.zone, known
}

// askReleases asks the running members whose version is not known. It does not wait for their replies.
func (n *Node) askReleases() {
	var members map[string]control.Member
	n.fsm.view(func(st *control.State) { members = maps.Clone(st.Members) })
	n.releases.mu.Lock()
	maps.DeleteFunc(n.releases.of, func(id string, _ release) bool { return members[id].Birth == "" })
	n.releases.mu.Unlock()
	for id, m := range members {
		if id == n.id.Node || m.Session == 0 || n.releaseOf(id, m).version != "" {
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
				n.releases.of[id] = release{m.Life, cmp.Or(w.Release, olderRelease), w.Kinds, w.Zone}
			},
		})
	}
}

// knownKinds is 0 for a node that is to pass for an older release; see Config.Release.
func (n *Node) knownKinds() int {
	if n.cfg.Release == "" {
		return 0
	}
	return control.KnownKinds
}

// allKnow refuses the first entry of a feature while a member may not understand it, and so would end.
func (p Operator) allKnow(ctx context.Context, feature string, knows func(release) bool) error {
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	for {
		var older, silent []string
		for _, m := range p.Overview().Nodes {
			switch r := p.n.releaseOf(m.ID, m.Member); {
			case m.Removed:
			case r.version == "":
				silent = append(silent, fmt.Sprintf("%[1]s does not reply, and may run a release without %[2]s: start it, or `leasectl forget %[1]s`", m.ID, feature))
			case !knows(r):
				older = append(older, m.ID+" runs a release without "+feature)
			}
		}
		switch {
		case len(silent) > 0 && ctx.Err() == nil:
		case len(older) > 0:
			return refusef("%s: upgrade all nodes first", strings.Join(older, ", and "))
		case len(silent) > 0:
			return refusef("%s", strings.Join(silent, "; "))
		default:
			return nil
		}
		p.n.askReleases()
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
		}
	}
}
