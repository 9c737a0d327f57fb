package api

// Answers: what an lg without flags would get now.
const (
	AnswerHit         = "hit"
	AnswerLease       = "lease"       // a miss; the reader would get the lease
	AnswerWait        = "wait"        // a miss; another reader holds the lease
	AnswerQuarantined = "quarantined" // an intent is open: load from the database, do not fill
	AnswerUnproven    = "unproven"    // the key is followed and has no proof: load from the database, do not fill
	AnswerDoubt       = "doubt"       // load from the database, and fill only after fencing it
	AnswerClosed      = "closed"      // the shard is closed for the bounded intents of a former owner
	AnswerDurable     = "durable"     // a miss without a lease, because the key is durable

	// Only an [Inspect] has these. The node would return a hit, but the Go client would load from the database.
	AnswerChanged     = "changed"     // a part has changed
	AnswerUnconfirmed = "unconfirmed" // a part is being written, is in doubt, has no proof, or cannot be read
)

// Inspect is the reply to [PathInspect]: the state of one key. The request grants no lease and does not count as a
// read, but brings a value on disk back into memory.
type Inspect struct {
	Name
	Shard    uint32   `json:"shard"`
	Epoch    uint64   `json:"epoch"`
	Answer   string   `json:"answer"` // one of the Answer… constants
	Value    *Value   `json:"value"`  // null: none
	Lease    *Lease   `json:"lease"`  // null: none live
	Parked   int64    `json:"parked"`
	Intents  []Intent `json:"intents"`
	Doubts   []Token  `json:"doubts"`
	LastVoid Token    `json:"last_void"` // newest invalidation, store or intent that is remembered; 0 = none

	DoubtWriters []string `json:"doubt_writers,omitempty"` // for each of Doubts, as in an [Intent]

	ShardState  string `json:"shard_state"` // ShardOpen, ShardDoubt, ShardClosed
	DoubtBelow  Token  `json:"doubt_below"`
	ClosedForMS int64  `json:"closed_for_ms"`

	SideOf *Name `json:"side_of,omitempty"` // for a side key: the key that another release of the program has

	Parts  []Part   `json:"parts,omitempty"`  // those that cause a load first
	Copies []Holder `json:"copies,omitempty"` // the clients that a change would notify

	Durable bool   `json:"durable,omitempty"`
	Backup  string `json:"backup,omitempty"` // the node that has the backup of a durable key
}

// Holder is a client that keeps copies in its own memory.
type Holder struct {
	Name    Name   `json:"name"`    // as it calls itself
	Client  string `json:"client"`  // its user and address
	IdleMS  int64  `json:"idle_ms"` // since its last request; 0 while it renews its lease
	LateMS  int64  `json:"late_ms"` // the recent delay of its acknowledgements
	Demoted bool   `json:"demoted"` // it gets only short leases, because it was often late
}

func (h Holder) String() string { return h.Name.String() + " at " + h.Client }

// Part is a marker or another value, from which a value was made.
type Part struct {
	Name
	Source string `json:"source"` // its table or its kind
	State  string `json:"state"`
}

// The states of a [Part].
const (
	PartChanged     = AnswerChanged // or it was evicted, or has expired
	PartUnconfirmed = AnswerUnconfirmed
	PartUnknown     = "unknown" // its owner has not replied, or the user may not see it
	PartSame        = "same"
)

// Value describes a stored value without its bytes.
type Value struct {
	Size    int      `json:"size"`
	Flags   uint32   `json:"flags"`
	Version Token    `json:"version"` // token of the lease that filled it, or a fresh one for a plain store
	CAS     uint64   `json:"cas,string"`
	Stale   bool     `json:"stale"`   // invalidated, kept for readers that accept stale values
	TTLMS   int64    `json:"ttl_ms"`  // -1: none
	AgeMS   int64    `json:"age_ms"`  // since it was stored
	IdleMS  int64    `json:"idle_ms"` // since it was last read or stored
	Fetched bool     `json:"fetched"` // read since it was stored
	Tags    []string `json:"tags"`
	Tier    string   `json:"tier,omitempty"` // TierMemory or TierDisk

	// OfFormerHistory means that the value is from before a failover of the database, so only plain commands see it.
	OfFormerHistory bool `json:"of_former_history,omitempty"`
}

// Get is the reply to [PathGet]: a fresh value with its bytes. A stale value or a quarantined key counts as not found, as for a
// plain get; Answer has the reason.
type Get struct {
	Name
	Found  bool   `json:"found"`
	Answer string `json:"answer"`
	Meta   *Value `json:"meta"`
	Data   []byte `json:"data"` // base64
}

// InvalidateRequest is the body of [PathInvalidate]: keys, or one tag, not both. The keys are invalidated in the given order. It is
// always safe to repeat the request.
type InvalidateRequest struct {
	Keys   []string `json:"keys,omitempty"`
	Keys64 []string `json:"keys64,omitempty"`
	Tag    string   `json:"tag,omitempty"`
}

// Names lists the keys of the request, those of Keys first.
func (r InvalidateRequest) Names() []Name {
	names := make([]Name, 0, len(r.Keys)+len(r.Keys64))
	for _, k := range r.Keys {
		names = append(names, Name{Key: k})
	}
	for _, k := range r.Keys64 {
		names = append(names, Name{Key64: k})
	}
	return names
}

// Invalidated confirms an [InvalidateRequest]: all leases and values in question are void.
type Invalidated struct {
	Keys []InvalidatedKey `json:"keys"`
	Tag  string           `json:"tag,omitempty"`
	// Token is the token of the tag's own shard, for logs only; "0" when keys were invalidated.
	Token Token `json:"token"`
}

// InvalidatedKey means that the leases of the key below Token are void.
type InvalidatedKey struct {
	Name
	Token Token `json:"token"`
	// Dropped says whether the key had a value just before; nil if that is unknown.
	Dropped *bool `json:"dropped,omitempty"`
}
