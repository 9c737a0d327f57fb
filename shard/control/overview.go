package control

import (
	"maps"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/placement"
)

// Overview is a cluster as one node shows it to people.
type Overview struct {
	Node     string // that shows it
	Cluster  string
	Leader   string // "" if that node knows none; then Why says what is missing
	Why      string
	Term     uint64
	Settings Settings
	Nodes    []NodeStatus // by id
	Shards   []ShardStatus

	Durable    shard.Declaration
	BackupsDue int // see State.BackupsDue
	Losses     Losses
}

// Losses has what a node has seen of shards that lost their durable values.
type Losses struct {
	Shards     int       // since the node's start
	LastAt     time.Time // zero if its log shows none
	LastShards int
}

// NodeStatus is the status of a member.
type NodeStatus struct {
	ID string
	Member
	Release string // version of its program; "" if it is not known
	Zone    string // "" if it has none, or if that is not known
	Votes   bool
	Stops   bool          // it is in a clean stop
	Shards  int           // how many it owns
	TTL     time.Duration // of its session
	// Heard is the time since the showing node applied a renewal of the member; negative: it
	// has not yet.
	Heard time.Duration
}

// ShardStatus is the place of a shard.
type ShardStatus struct {
	Owner    string // "": none
	Epoch    shard.Epoch
	To       string   // receiver of the current move, or ""
	Backup   string   // "": none
	WaitsFor []string // the nodes with the copies of an offline shard
}

// Refusal rejects an operator's request. Text is a sentence that says what to do.
type Refusal struct{ Text string }

func (r *Refusal) Error() string { return r.Text }

// Overview shows what is agreed on; the caller fills in the rest.
func (st *State) Overview() Overview {
	o := Overview{Cluster: st.Cluster, Settings: st.Settings, Shards: make([]ShardStatus, len(st.Shards))}
	o.Durable, o.BackupsDue = st.Durable, st.BackupsDue()
	owned := make(map[string]int)
	for i := range st.Shards {
		s := &st.Shards[i]
		o.Shards[i] = ShardStatus{Owner: st.Sessions[s.Session].Node, Epoch: s.Epoch, To: st.Sessions[s.Transfer.To].Node}
		o.Shards[i].Backup = st.Sessions[s.Backup.On].Node
		for _, c := range st.Offline[shard.ID(i)] {
			o.Shards[i].WaitsFor = append(o.Shards[i].WaitsFor, c.Node)
		}
		owned[o.Shards[i].Owner]++
	}
	for _, id := range slices.Sorted(maps.Keys(st.Members)) {
		m := st.Members[id]
		o.Nodes = append(o.Nodes, NodeStatus{ID: id, Member: m, Stops: st.Sessions[m.Session].Draining, Shards: owned[id], TTL: st.Sessions[m.Session].TTL, Heard: -1})
	}
	return o
}

// Moves returns, by node, how many shards are leaving and arriving, and how many in all must still leave until the
// nodes with a session are balanced.
func (o *Overview) Moves() (leaving, arriving, left map[string]int) {
	leaving, arriving, left = make(map[string]int), make(map[string]int), make(map[string]int)
	place, weights, receivers := make(map[string]int), make([]uint64, len(o.Nodes)), false
	for i, n := range o.Nodes {
		place[n.ID] = i
		if n.Session != 0 && !n.Draining && !n.Removed && !n.Stops {
			weights[i], receivers = max(n.Weight, 1), true
		}
	}
	var owners []int
	for _, s := range o.Shards {
		if i, ok := place[s.Owner]; ok {
			owners = append(owners, i)
		}
		if s.To != "" {
			leaving[s.Owner]++
			arriving[s.To]++
		}
	}
	if receivers {
		for _, m := range placement.Even(weights, owners) {
			left[o.Nodes[m.From].ID]++
		}
	}
	for id, n := range leaving {
		left[id] = max(left[id], n)
	}
	return leaving, arriving, left
}

// Gauges are metrics of this node in the cluster.
type Gauges struct {
	Leads         bool
	Term          uint64
	Committed     uint64        // index of the last Raft entry that it knows as committed
	Applied       uint64        // index of the last entry in its State
	SessionLeft   time.Duration // by its own monotonic clock; 0: no session
	Owned         int
	Moved, Stayed uint64        // planned moves of its shards: completed, cancelled
	Disk          string        // why it cannot write to its data directory; "": it can
	SlowWrite     time.Duration // how long its writes to the log take, if that is slow; otherwise 0
	DirVanished   bool          // its data directory has lost its files
	Crashes       int64         // in a row, if it keeps crashing; otherwise 0
}
