package peer

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

func TestHelloOverTheWire(t *testing.T) {
	for name, h := range map[string]Hello{
		"member":  member("n1"),
		"joining": {Node: "n1", Birth: "b"},
		"longest": {Cluster: strings.Repeat("c", 64), Node: strings.Repeat("n", 64), Birth: strings.Repeat("b", 64), Incarnation: 1<<64 - 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := bytes.NewReader(append(h.append(nil), "rest"...))
			got, v, err := readHello(r, shard.CheckName)
			require.NoError(t, err)
			require.Equal(t, uint16(version), v)
			require.Equal(t, h, got)
			require.Equal(t, 4, r.Len(), "it reads past the hello")
		})
	}
}

func TestDamagedHellos(t *testing.T) {
	whole := member("n1").append(nil)
	for n := range len(whole) {
		_, _, err := readHello(bytes.NewReader(whole[:n]), shard.CheckName)
		require.Error(t, err, n)
	}
	for name, b := range map[string][]byte{
		"magic":        append([]byte("http"), whole[4:]...),
		"length":       append([]byte(magic), 0, version, 0xff, 0xff),
		"bytes behind": append([]byte(magic+"\x00\x01\x00\x0e\x00\x01n\x01b"), make([]byte, 9)...),
		"no node":      Hello{Birth: "b"}.append(nil),
		"no birth":     Hello{Node: "n"}.append(nil),
		"odd node":     Hello{Node: "n\n1", Birth: "b"}.append(nil),
		"odd cluster":  Hello{Cluster: "a b", Node: "n1", Birth: "b"}.append(nil),
	} {
		_, _, err := readHello(bytes.NewReader(b), shard.CheckName)
		require.Error(t, err, name)
	}
}

func TestVerdictOverTheWire(t *testing.T) {
	for _, want := range []*Refusal{nil, {OtherCluster, "go away"}, {SameID, strings.Repeat("x", maxReason)}} {
		r := bytes.NewReader(append(appendVerdict(nil, want), "rest"...))
		got, err := readVerdict(r)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, 4, r.Len())
	}
	long, err := readVerdict(bytes.NewReader(appendVerdict(nil, &Refusal{SameID, strings.Repeat("x", maxReason+1)})))
	require.NoError(t, err)
	require.Len(t, long.Text, maxReason)
	odd, err := readVerdict(bytes.NewReader(appendVerdict(nil, &Refusal{SameID, "a\nlevel=ERROR"})))
	require.NoError(t, err)
	require.Equal(t, "a?level=ERROR", odd.Text, "the text stays on one line")
	_, err = readVerdict(bytes.NewReader([]byte{1, 0xff, 0xff}))
	require.ErrorIs(t, err, errDamaged)
}

// refusalCases has nodes that reject each other, and the text for it.
var refusalCases = map[string]struct {
	n1, n2 Hello
	stream byte
	reason Reason
	text   string
}{
	"members":          {n1: member("n1"), n2: member("n2"), stream: peerFrames},
	"members, raft":    {n1: member("n1"), n2: member("n2"), stream: raftStream},
	"one joins":        {n1: Hello{Node: "n1", Birth: "b"}, n2: member("n2"), stream: peerFrames},
	"joins under raft": {n1: Hello{Node: "n1", Birth: "b"}, n2: member("n2"), stream: raftStream, reason: NoCluster, text: "n1 has not joined the cluster yet: start it with --join and the address of a member"},
	"both join":        {n1: Hello{Node: "n1", Birth: "b"}, n2: Hello{Node: "n2", Birth: "b"}, stream: peerFrames},
	"both join, raft":  {n1: Hello{Node: "n1", Birth: "b"}, n2: Hello{Node: "n2", Birth: "b"}, stream: raftStream, reason: NoCluster, text: "has not joined the cluster yet"},
	"itself":           {n1: member("n1"), n2: member("n1"), stream: peerFrames, reason: SameNode, text: "n1 reached itself, or a copy of its data directory: name another node in --join, or start the copy on an empty directory under another --node-id"},
	"same id": {n1: member("n1"), n2: Hello{Cluster: "6f1c", Incarnation: 1, Node: "n1", Birth: "another"}, stream: peerFrames,
		reason: SameID, text: "two nodes are called n1: start one of them under another --node-id"},
	"other cluster": {n1: member("n1"), n2: Hello{Cluster: "77aa", Incarnation: 1, Node: "n2", Birth: "b"}, stream: peerFrames,
		reason: OtherCluster, text: "two clusters cannot merge: correct the address, or start one of the two on an empty data directory to join the other"},
	"same id in another cluster": {n1: member("n1"), n2: Hello{Cluster: "77aa", Incarnation: 1, Node: "n1", Birth: "b"}, stream: peerFrames,
		reason: OtherCluster, text: "and two clusters cannot merge"},
	"recovered without n1": {n1: member("n1"), n2: Hello{Cluster: "6f1c", Incarnation: 2, Node: "n2", Birth: "b"}, stream: raftStream,
		reason: OtherIncarnation, text: "cluster 6f1c was recovered without n1: start n1 on an empty data directory under another --node-id, with --join"},
	"wiped": {n1: Hello{Cluster: "6f1c", Incarnation: 1, Node: "n3", Birth: "new"}, n2: member("n2"), stream: peerFrames,
		reason: OtherBirth, text: "n2 knows n3 with another data directory: if n3 was removed and has joined again, wait until n2 has caught up"},
	"wiped and joining": {n1: Hello{Node: "n3", Birth: "new"}, n2: member("n2"), stream: peerFrames},
	"removed": {n1: Hello{Cluster: "6f1c", Incarnation: 1, Node: "n3", Birth: "gone"}, n2: member("n2"), stream: raftStream,
		reason: Removed, text: "n3 was removed from its cluster; to let it join again, start it with an empty data directory"},
	"removed and joining": {n1: Hello{Node: "n3", Birth: "gone"}, n2: member("n2"), stream: peerFrames,
		reason: Removed, text: "n3 was removed from its cluster"},
	"removed elsewhere": {n1: Hello{Cluster: "77aa", Incarnation: 1, Node: "n3", Birth: "gone"}, n2: member("n2"), stream: peerFrames,
		reason: OtherCluster, text: "two clusters cannot merge"},
}

// knows returns the birth with which all nodes of the tests know n3.
func knows(node string) (string, bool) { return "old", node == "n3" }

// removed reports whether the node was removed: one n3 was.
func removed(node, birth string) bool { return node == "n3" && birth == "gone" }

func TestRefusals(t *testing.T) {
	cfg := &Config{Known: knows, Removed: removed}
	for name, c := range refusalCases {
		t.Run(name, func(t *testing.T) {
			both := []*Refusal{refuse(c.n1, c.n2, c.stream, "", cfg), refuse(c.n2, c.n1, c.stream, "", cfg)}
			if c.reason == OtherBirth || c.reason == Removed {
				both = both[1:] // a node does not check its own birth
				require.Nil(t, refuse(c.n1, c.n2, c.stream, "", cfg))
			}
			for _, no := range both {
				if c.reason == accepted {
					require.Nil(t, no)
					continue
				}
				require.Equal(t, c.reason, no.Reason)
				require.Contains(t, no.Text, c.text)
				require.Less(t, len(no.Text), maxReason)
			}
		})
	}
	no := refuse(member("n1"), member("n2"), peerFrames, "n4", cfg)
	require.Equal(t, &Refusal{OtherNode, "n2 is at the address of n4: start n4 with the --cluster address where it can be reached now, " +
		"or run `leasectl forget n4` if it is lost for good"}, no)
	require.Nil(t, refuse(member("n1"), member("n2"), peerFrames, "n2", &Config{}))
}

func FuzzHello(f *testing.F) {
	f.Add(member("n1").append(nil))
	f.Add(Hello{Node: "n1", Birth: "b"}.append(nil))
	f.Add(appendVerdict(nil, &Refusal{SameID, "why"}))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		h, v, err := readHello(r, shard.CheckName)
		if err == nil && v == version {
			require.NoError(t, h.check(shard.CheckName))
			require.Equal(t, b[:len(b)-r.Len()], h.append(nil), "a hello has one encoding")
		}
		if no, err := readVerdict(bytes.NewReader(b)); err == nil && no != nil {
			require.LessOrEqual(t, len(no.Text), maxReason)
			require.NotContains(t, no.Text, "\n")
		}
	})
}
