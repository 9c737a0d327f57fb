package api

// The paths of leasectl verify.
const (
	// PathPeek is [PathGet] for keys of any node. It takes ?key64=BASE64 up to [MaxPeek] times, and replies [Peeked].
	PathPeek = "/api/v1/peek"
	// PathVerified takes a POST of [Verified].
	PathVerified = "/api/v1/verified"
)

// Limits of [PathPeek].
const (
	MaxPeek      = 100
	MaxPeekValue = 8 << 20 // Data has only so many bytes of a longer value
)

// Peeked has the values in the order of the request. If they are large, it has only the first ones: ask again for the rest.
type Peeked struct {
	Values []Get `json:"values"`
}

// Verified adds results of a comparison with the database to the metrics of a node.
type Verified struct {
	Same      uint64 `json:"same"`
	Different uint64 `json:"different"`
	Skipped   uint64 `json:"skipped"`
	Finished  bool   `json:"finished"` // the walk has reached its end
}
