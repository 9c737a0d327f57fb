package api

// PathKeys has a page of the cluster's [Keys]. It takes ?prefix=TEXT (any bytes, percent-encoded), ?cursor=C and ?limit=N.
// It replies 503 while a shard is not served, as in a move: repeat the request.
const PathKeys = "/api/v1/keys"

// Keys is a page of the keys that have a value which a get would return, in memory or on disk, in an order that depends only
// on the keys. A key that keeps its value during a walk is on exactly one page.
type Keys struct {
	Keys []Key `json:"keys"` // may be fewer than the limit, or none, before the last page
	// Cursor requests the next page; empty after the last one. It is valid on every node, also after moves and restarts.
	Cursor   string  `json:"cursor"`
	Progress float64 `json:"progress"` // of the walk after this page, from 0 to 1
	// WaitsFor has the nodes that are down, or have a damaged journal, and have the only copies of some durable values. The page
	// lacks the keys of those values.
	WaitsFor []string `json:"waits_for,omitempty"`
}

// Key describes the value of a key. Listing it is no read, and leaves it in its tier.
type Key struct {
	Name
	Shard uint32 `json:"shard"`
	Node  string `json:"node"`
	Size  int    `json:"size"`
	AgeMS int64  `json:"age_ms"` // since it was stored
	TTLMS int64  `json:"ttl_ms"` // -1: none
	Tier  string `json:"tier"`   // TierMemory or TierDisk

	Durable bool `json:"durable,omitempty"`
}
