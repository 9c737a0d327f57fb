package consensus

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// founders is a set of nodes that start, stop, are paused, and lose their directories in any
// order. A node asks all others in one round; each reply and the decision are separate steps,
// so that anything can happen in between.
type founders struct {
	t      *testing.T
	r      *rand.Rand
	expect int
	nodes  []*founderNode
	births int
	formed []string // cluster ids, by nodes with data
}

type founderNode struct {
	candidate
	up     bool
	joined string // the cluster
	asked  int    // nodes asked in this round
	got    []candidate
	found  string // a cluster that replied in this round
}

func (f *founders) birth() string {
	f.births++
	return fmt.Sprintf("%08x-%d", f.r.Uint32(), f.births)
}

func (f *founders) wipe(n *founderNode) {
	n.Birth, n.Agreed, n.joined = f.birth(), agreement{}, ""
	n.restart()
}

func (n *founderNode) restart() { n.asked, n.got, n.found = 0, nil, "" }

// step lets a node do the next thing.
func (f *founders) step(n *founderNode) {
	if !n.up || n.joined != "" {
		return
	}
	if n.asked < len(f.nodes) {
		other := f.nodes[n.asked]
		n.asked++
		switch {
		case other == n || !other.up:
		case other.joined != "":
			n.found = other.joined
		default:
			n.got = append(n.got, other.candidate)
		}
		return
	}
	step := nextFounding(n.candidate, n.got)
	switch {
	case n.found != "":
		n.joined, n.Agreed = n.found, agreement{}
	case step.form:
		n.joined, n.Agreed = step.agreed.Cluster, agreement{}
		f.formed = append(f.formed, n.joined)
	case step.agreed == agreement{}:
		n.Agreed = agreement{Founder: n.Birth, Node: n.Node, At: n.At, Cluster: f.birth()}
	default:
		n.Agreed = step.agreed
	}
	n.restart()
}

func newFounders(t *testing.T, seed uint64, count, expect int) *founders {
	f := &founders{t: t, r: rand.New(rand.NewPCG(seed, 1)), expect: expect}
	for i := range count {
		n := &founderNode{}
		n.Node, n.At, n.Expect = fmt.Sprintf("n%d", i), fmt.Sprintf("10.0.0.%d:1", i), expect
		f.wipe(n)
		f.nodes = append(f.nodes, n)
	}
	return f
}

func TestFoundingFormsOneCluster(t *testing.T) {
	process.NeedsTime(t)
	for seed := range uint64(3000) {
		expect := 1 + int(seed%5)
		f := newFounders(t, seed, expect+int(seed/5)%((expect+1)/2), expect)
		// Any order, while processes stop and start. Directories are lost before anything is formed.
		for range 40 * len(f.nodes) {
			n := f.nodes[f.r.IntN(len(f.nodes))]
			switch f.r.IntN(30) {
			case 0:
				n.up = false
				n.restart()
			case 5:
				n.up = false // paused: it goes on with what it knows
			case 1, 2, 3:
				n.up = true
			case 4:
				if len(f.formed) == 0 && !n.up {
					f.wipe(n)
				}
			default:
				f.step(n)
			}
			require.LessOrEqual(t, len(f.formed), 1, "seed %d", seed)
		}
		// Then all run.
		for range 60 * (len(f.nodes) + 1) {
			for _, n := range f.nodes {
				n.up = true
				f.step(n)
			}
		}
		require.Len(t, f.formed, 1, "seed %d", seed)
		for _, n := range f.nodes {
			require.Equal(t, f.formed[0], n.joined, "seed %d", seed)
		}
	}
}

// Schedule: of three nodes one is down, with its data, and the others return with empty directories.
func TestFoundingWaitsForAllNodes(t *testing.T) {
	f := newFounders(t, 1, 3, 3)
	f.nodes[2].up, f.nodes[2].joined = false, "old"
	for range 100 {
		for _, n := range f.nodes[:2] {
			n.up = true
			f.step(n)
		}
	}
	require.Empty(t, f.formed)
	f.nodes[2].up = true
	for range 10 {
		for _, n := range f.nodes {
			f.step(n)
		}
	}
	require.Equal(t, "old", f.nodes[0].joined)
	require.Equal(t, "old", f.nodes[1].joined)
}

// Schedule: all have agreed to a founder, which is paused before it forms the cluster; a fourth
// node starts.
func TestFoundingKeepsTheAgreement(t *testing.T) {
	f := newFounders(t, 1, 4, 3)
	var founder *founderNode
	for founder == nil {
		for _, n := range f.nodes[:3] {
			n.up = true
			if n.asked == len(f.nodes) && nextFounding(n.candidate, n.got).form {
				founder = n
				break
			}
			f.step(n)
		}
	}
	founder.up = false
	for range 100 {
		for _, n := range f.nodes {
			n.up = n != founder
			f.step(n)
		}
	}
	require.Empty(t, f.formed)
	founder.up = true
	for range 20 {
		for _, n := range f.nodes {
			f.step(n)
		}
	}
	require.Len(t, f.formed, 1)
	for _, n := range f.nodes {
		require.Equal(t, f.formed[0], n.joined)
	}
}
