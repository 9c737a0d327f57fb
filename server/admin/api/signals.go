package api

// PathSignals has the [Signals] of one node.
const PathSignals = "/api/v1/signals"

// Signals has what shows the health of one node over time. Counters and histograms count since the process started: the
// difference of two replies describes the time between them, unless UptimeMS has fallen.
type Signals struct {
	Node     string `json:"node"`
	Cluster  string `json:"cluster"`
	Version  string `json:"version"`
	UnixMS   int64  `json:"unix_ms"` // the node's wall clock
	UptimeMS int64  `json:"uptime_ms"`

	// Counters. A forwarded request counts on its owner, so the sum of all nodes has it once.
	Requests      int64            `json:"requests"` // keys, for get and gets
	Reads         Reads            `json:"reads"`    // of all reading commands
	Unavailable   int64            `json:"unavailable"`
	Refusals      int64            `json:"refusals"` // of logins, and for lack of rights
	Forwarded     int64            `json:"forwarded"`
	Granted       int64            `json:"granted"`
	Filled        int64            `json:"filled"`
	Rejected      int64            `json:"rejected"` // fills
	Invalidations int64            `json:"invalidations"`
	Evictions     map[string]int64 `json:"evictions"`      // by cause: memory, expired, flushed
	EvictedUnread int64            `json:"evicted_unread"` // of those for memory: never read
	Flushes       int64            `json:"flushes"`        // each owner counts a flush

	// Gauges.
	Memory           Memory      `json:"memory"`
	MemoryLimitBytes int64       `json:"memory_limit_bytes"` // of the process: --memory
	Connections      int64       `json:"connections"`
	Leases           int64       `json:"leases"`
	Parked           int64       `json:"parked"`
	Intents          int64       `json:"intents"`
	Doubts           int64       `json:"doubts"` // of single keys
	Shards           ShardCounts `json:"shards"`
	OldestDoubtMS    int64       `json:"oldest_doubt_ms"` // of a key, a tag or a shard; 0: none
	CostlyDoubtMS    int64       `json:"costly_doubt_ms"` // without those that no request has lately met

	Latencies
}

// Latencies are the histograms of one node.
type Latencies struct {
	Commands     map[string]Histogram `json:"commands"`     // by verb: requests of this node's clients, estimated from a sample
	Invalidation Histogram            `json:"invalidation"` // those of Commands that invalidate
	Load         Histogram            `json:"load"`         // from the grant of a lease to its fill
	Wait         Histogram            `json:"wait"`         // of parked readers
	NearWait     Histogram            `json:"near_wait"`    // of writers whose keys had copies in clients
	Stalls       Histogram            `json:"stalls"`       // how late a timer ran that is due about five times a second
	Peers        map[string]Peer      `json:"peers"`        // by node id
}

// Peer is another node as this one sees it. A node is slow if it is so for all others.
type Peer struct {
	Probes        Histogram `json:"probes"`         // round trips, also of probes that timed out
	ProbeFailures int64     `json:"probe_failures"` // probes without a reply
	Requests      Histogram `json:"requests"`       // forwarded to it, estimated from a sample
}

// NodeError names a node whose part is missing from a reply for the whole cluster.
type NodeError struct {
	Node  string `json:"node"`
	Error string `json:"error"`
}
