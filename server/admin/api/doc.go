// Package api defines the JSON of the admin HTTP interface under /api/v1, for leasectl, dashboards and scripts. It has only types
// and imports only the standard library, so any tool can import it without the server or the client.
//
// # Conventions
//
//   - Field names are lower_case; durations are whole milliseconds and end in _ms; sizes are bytes.
//   - A [Token] is a decimal string, because it needs up to 63 bits and many JSON readers (jq, JavaScript) keep only 53.
//   - A key is given by exactly one of "key" (text) and "key64" (base64, when it is not printable UTF-8): see [Name].
//   - Every list has the number of entries ("total"), and says whether it was truncated to the "limit" of the request ("truncated").
//   - Every reply with a status other than 200 has an [Error].
//
// New fields may be added. The meaning of a field never changes.
//
// The routes and their JSON stay compatible, but the Go API of this package may change in any release.
package api

// Paths of the interface. All are GET but [PathInvalidate], [PathMove], [PathDrain], [PathSet], [PathForget], [PathFlush] and
// [PathFence], which are POST with a request of that name. [PathDisk] is both.
// [PathNodes] takes ?moves=1 for [Node.Moves]. [PathMove] replies 503 if the shard still moves after 10 s; with ?wait=1 it waits on.
// Lists take ?limit=N (default [DefaultLimit], at most [MaxLimit]); inspect and get take ?key=TEXT or ?key64=BASE64
// (standard alphabet, padded). [PathLeases], [PathIntents] and [PathDoubts] list one node, and take ?node=ID for another; see [Relay].
const (
	PathStatus     = "/api/v1/status"
	PathShards     = "/api/v1/shards"
	PathLeases     = "/api/v1/leases"
	PathIntents    = "/api/v1/intents"
	PathDoubts     = "/api/v1/doubts"
	PathInspect    = "/api/v1/inspect"
	PathGet        = "/api/v1/get"
	PathInvalidate = "/api/v1/invalidate"
	PathNodes      = "/api/v1/nodes"
	PathOwners     = "/api/v1/owners"
	PathMove       = "/api/v1/move"
	PathDrain      = "/api/v1/drain"
	PathSet        = "/api/v1/set"
	PathForget     = "/api/v1/forget"
	PathFlush      = "/api/v1/flush"
	PathFence      = "/api/v1/fence"
	PathDisk       = "/api/v1/disk"
)

// Limits of the lists. They protect the server, which makes a list under the locks of the shards.
const (
	DefaultLimit = 1000
	MaxLimit     = 100000
)

// Error is the body of every reply with a status other than 200: 400 for an invalid request, 401 without a login, 403 without the right,
// 404 for an unknown path, 409 for a
// command that is impossible in the present state, 503 if the node cannot do it now, 500 for the rest.
type Error struct {
	Error string `json:"error"` // one sentence for a person

	Login *LoginHelp `json:"login,omitempty"` // only for the dashboard, if a login or another one would help
}

// LoginHelp is what the dashboard's form needs.
type LoginHelp struct {
	TokenFile string `json:"token_file,omitempty"` // has the node's own token; empty for other machines
}
