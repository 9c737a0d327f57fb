package api

import "time"

// PathEvents has the cluster's recent [Events]. It takes ?cursor=C, ?limit=N, and either ?prefix=TEXT for keys and tags that
// begin so, or ?key= or ?key64= for one key and the tags of its fills. Flushes are always included.
const PathEvents = "/api/v1/events"

// MaxEvents is the highest limit of [PathEvents].
const MaxEvents = 5000

// CursorNow requests no events, only the cursor for later ones. Without a cursor a reply has all that are remembered.
const CursorNow = "now"

// Events has the newest events after a cursor.
type Events struct {
	Events    []Event     `json:"events"` // the oldest first
	Cursor    string      `json:"cursor"`
	Truncated bool        `json:"truncated"` // older events after the request's cursor may be missing
	Missing   []NodeError `json:"missing,omitempty"`
}

// Event is something that happened to a key, to a tag, or to all keys. Its kinds are those of lease.Event.
type Event struct {
	Time time.Time `json:"time"` // by the clock of Node
	Node string    `json:"node"`
	Kind string    `json:"kind"`
	Name           // empty for a tag or a flush

	Tags   []Name `json:"tags,omitempty"`    // of a fill, or the tag that the event concerns
	Token  Token  `json:"token,omitempty"`   // of the lease or the intent
	Reason string `json:"reason,omitempty"`  // why a fill was rejected
	LoadMS int64  `json:"load_ms,omitempty"` // of a fill: since the grant
	TTLMS  *int64 `json:"ttl_ms,omitempty"`  // of a fill or a store: 0 if it has expired at once, and -1 without a limit

	Client string `json:"client,omitempty"` // its address; empty if no client caused the event, or if it is not known
	User   string `json:"user,omitempty"`
	Via    string `json:"via,omitempty"` // the node that forwarded the request, or "admin" for the admin port
}
