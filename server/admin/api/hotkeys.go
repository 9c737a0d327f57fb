package api

// PathHotKeys has the [HotKeys] of the cluster, or with ?local=1 of one node. It takes ?limit=N.
const PathHotKeys = "/api/v1/hotkeys"

// Limits of [PathHotKeys].
const (
	DefaultHotKeys = 10
	MaxHotKeys     = 100
)

// HotKeys has the most requested keys of the last 10 to 20 seconds. Rates are estimated from a sample.
type HotKeys struct {
	Keys      []HotKey    `json:"keys"`       // the hottest first
	PerSecond float64     `json:"per_second"` // requests for all keys
	Missing   []NodeError `json:"missing,omitempty"`
}

// HotKey is a key with its requests.
type HotKey struct {
	Name
	Shard           uint32  `json:"shard"`
	Node            string  `json:"node"` // its owner; after a move, the node that had most of the requests
	PerSecond       float64 `json:"per_second"`
	WritesPerSecond float64 `json:"writes_per_second"` // the part of PerSecond that is not reads
	Share           float64 `json:"share"`             // of HotKeys.PerSecond, from 0 to 1
}
