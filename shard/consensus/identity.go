package consensus

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/leasecache/leasecache/internal/atomicfile"
	"github.com/leasecache/leasecache/internal/filelock"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
)

// identity is the content of a data directory's node.json. Birth is created with the directory:
// another directory under the same name is another node, which does not know what the first one
// promised, such as its votes. The rest is set when the node is in a cluster.
type identity struct {
	Format      int    `json:"format"`
	Node        string `json:"node"`
	Birth       string `json:"birth"`
	Cluster     string `json:"cluster,omitempty"`
	Incarnation uint64 `json:"incarnation,omitempty"`
	Shards      uint32 `json:"shards,omitempty"`
	Phase       phase  `json:"phase,omitempty"`
	// Agreed is set while nodes without a cluster choose the one that forms it.
	Agreed *agreement `json:"agreed,omitempty"`
	Sum    uint64     `json:"sum"` // checksum of the rest
}

// phase is the progress of a directory. A missing log is normal while the node forms or joins a
// cluster; later it is a loss, with the node's votes.
type phase string

const (
	forming phase = "forming"
	joining phase = "joining" // it is a member, but does not have the log yet
	member  phase = "member"
	// recovering lasts from before the first until after the last step of a recovery.
	recovering phase = "recovering"
	// superseded: the cluster was recovered without this directory; see removal.go.
	superseded phase = "outlived"
	// claimed: another cluster has a node at this address; see claim.go.
	claimed phase = "claimed"
	// leftCluster: this node has left its cluster, and the directory counts as empty; see leave.go.
	leftCluster phase = "left"
)

const (
	identityName   = "node.json"
	identityFormat = 1
)

// sum is a checksum against damage by the disk: JSON with a wrong name or cluster would be read
// as easily.
func (id identity) sum() uint64 {
	id.Sum = 0
	data, err := json.Marshal(id)
	if err != nil {
		panic(err) // a struct of strings and numbers
	}
	return xxhash.Sum64(data)
}

// FirstNode is the default name of a node that forms a cluster.
const FirstNode = "n1"

// Mismatch is an error of configuration: the directory or the cluster is not the one that the
// operator expects.
type Mismatch struct{ text string }

func (m *Mismatch) Error() string { return m.text }

func mismatchf(format string, args ...any) error { return &Mismatch{fmt.Sprintf(format, args...)} }

// ErrLocked means that another process uses the data directory.
var ErrLocked = errors.New("in use by another process")

// newID returns a random id.
func newID() string { return strings.ToLower(rand.Text()[:16]) }

// lockDir creates the directory if it is missing, and locks it for this process until the file
// is closed. The operating system releases the lock when the process ends.
func lockDir(dir string) (*filelock.File, error) {
	if err := atomicfile.MakeDir(dir, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	f, err := filelock.Lock(filepath.Join(dir, "LOCK"))
	if errors.Is(err, filelock.ErrHeld) {
		return nil, fmt.Errorf("data directory %s is %w", dir, ErrLocked)
	}
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	return f, nil
}

// readIdentity reads the directory's identity, or makes one, and compares it with the
// configuration. A new identity is not stored yet:
//
//	1 A first start fails, because a port is in use. 2 The next one has --join. 3 If the first had
//	  stored its identity, the second would serve in a cluster of its own.
//
// So SaveIdentity stores it when all ports are open, and join before the cluster learns it.
func readIdentity(dir string, c *Config) (identity, error) {
	path := filepath.Join(dir, identityName)
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		if _, err := os.Lstat(filepath.Join(dir, raftio.LogName)); err == nil {
			return identity{}, fmt.Errorf("data directory %s has a log but no %s: restore that file, or start on an empty directory under another --node-id",
				dir, identityName)
		}
		return newIdentity(c)
	}
	if err != nil {
		return identity{}, fmt.Errorf("data directory: %w", err)
	}
	var id identity
	if err = json.Unmarshal(data, &id); err == nil && id.Format == identityFormat && id.Sum != id.sum() {
		err = errors.New("its checksum is wrong")
	}
	if err != nil {
		return identity{}, fmt.Errorf("%s is damaged (%w): restore a copy of it, or start on an empty directory under another --node-id", path, err)
	}
	switch {
	case id.Format != identityFormat:
		return identity{}, fmt.Errorf("%s was written by another release, in format %d: run that release", path, id.Format)
	case id.Cluster == "" && c.NodeID != "" && c.NodeID != id.Node:
		return newIdentity(c) // the earlier start did not join
	case c.NodeID != "" && c.NodeID != id.Node:
		return identity{}, mismatchf("data directory %s belongs to node %s: start it with --node-id %s, or name an empty directory for %s",
			dir, id.Node, id.Node, c.NodeID)
	case id.Cluster != "" && c.ClusterID != "" && c.ClusterID != id.Cluster:
		return identity{}, mismatchf("data directory %s belongs to cluster %s, not %s: omit --cluster-id, or name an empty directory",
			dir, id.Cluster, c.ClusterID)
	case id.Shards != 0 && c.Shards != 0 && c.Shards != id.Shards:
		return identity{}, mismatchf("cluster %s has %d shards, which cannot change to %d: start with --shards %d, or omit it",
			id.Cluster, id.Shards, c.Shards, id.Shards)
	}
	return id, nil
}

// inCluster reports whether a directory has a cluster, or may have one: readIdentity returns
// the error of an unreadable file.
func inCluster(dir string) bool {
	data, err := os.ReadFile(filepath.Join(dir, identityName))
	var id identity
	return err == nil && (json.Unmarshal(data, &id) != nil || id.Cluster != "")
}

func newIdentity(c *Config) (identity, error) {
	id := identity{Format: identityFormat, Node: c.NodeID, Birth: newID()}
	switch {
	case id.Node != "":
	case len(c.Join) == 0:
		id.Node = FirstNode
	default:
		id.Node = "n-" + newID()[:8]
	}
	if err := shard.CheckName(id.Node); err != nil {
		return identity{}, fmt.Errorf("--node-id: %w", err)
	}
	return id, nil
}

// SaveIdentity makes the directory belong to the node's cluster for ever. Call it after Enter,
// when nothing else can prevent the start; Run calls it otherwise.
func (n *Node) SaveIdentity() error {
	if n.id.Phase != forming {
		return nil // join has stored it
	}
	return n.id.save(n.cfg.Dir)
}

// recordMembership makes a missing log count as a loss. The agent calls it as soon as the State has this node,
// and so before it has a session:
//
//	1 A new node serves, grants an intent, and stops. 2 Its log is lost. 3 If the directory were still
//	  forming, the next start would form the same cluster again, without that intent.
func (n *Node) recordMembership() error {
	if n.phase() == member {
		return nil
	}
	n.mu.Lock()
	n.id.Phase = member
	n.mu.Unlock()
	if err := n.id.save(n.cfg.Dir); err != nil || n.takeover == nil {
		return err
	}
	if err := n.finishTakeover(n.takeover); err != nil {
		n.cfg.Logger.Warn("cannot remove the data of an earlier release; the next start tries again", "error", err)
	}
	return nil
}

// phase returns the directory's phase while the agent runs.
func (n *Node) phase() phase {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.id.Phase
}

// save replaces the file atomically.
func (id identity) save(dir string) error {
	id.Sum = id.sum()
	data, err := json.Marshal(id)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(dir, identityName), data, atomicfile.Options{TempSuffix: ".tmp"}); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return nil
}
