package api

// FlushRequest is the body of a POST to [PathFlush].
type FlushRequest struct {
	// Doubt: the database lost acknowledged commits. Each shard gets a new epoch in doubt, and
	// loses its values.
	Doubt bool `json:"doubt,omitempty"`
	// WaitMS is how long to wait for owners that do not reply: 0 means [DefaultFlushWaitMS], the
	// maximum is [MaxFlushWaitMS].
	WaitMS int64 `json:"wait_ms,omitempty"`
	// Prefix limits the flush to the keys that begin with it. It must not be empty, and excludes Doubt.
	Prefix *string `json:"prefix,omitempty"`
}

// Limits of [FlushRequest.WaitMS].
const (
	DefaultFlushWaitMS = 10_000
	MaxFlushWaitMS     = 25_000
)

// Flushed confirms a [FlushRequest] that all shards have done. If some have not, the reply is an [Error] that names them.
type Flushed struct {
	Shards int64 `json:"shards"`
	Doubt  bool  `json:"doubt"`            // the shards are also in doubt
	Merged bool  `json:"merged,omitempty"` // the prefix was merged with earlier ones, so other keys may be gone too

	Spared []string `json:"spared,omitempty"` // the durable prefixes within the flush, whose keys stay
}

// AvoidPrefixMerges is the advice after such a flush.
const AvoidPrefixMerges = "Invalidate by tag if you have more than 128 prefixes. Give sessions and locks a beginning that no flushed " +
	"prefix shares, as in session:customer:7 beside customer:7:."

// FenceRequest is the body of a POST to [PathFence], to the owner of the shard. It reports that the database of the cluster was
// fenced at the token, and that this is committed. The reply is [Done].
type FenceRequest struct {
	Cluster string `json:"cluster"`
	Shard   uint32 `json:"shard"`
	Token   Token  `json:"token"`
}
