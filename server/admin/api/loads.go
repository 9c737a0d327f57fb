package api

// Loads counts what became of the leases for the keys with one prefix. It covers the events of the last minute, as far as
// the nodes remember them, so a busy node counts a shorter time.
type Loads struct {
	Prefix  Name  `json:"prefix"` // empty for keys without one, and for those of further prefixes if there are hundreds
	Granted int64 `json:"granted"`
	Filled  int64 `json:"filled"`
	Ended   int64 `json:"ended"`   // by a fill, whether it was stored or rejected
	TookUS  int64 `json:"took_us"` // by those that have ended, together

	TooLarge int64    `json:"too_large,omitempty"` // fills and stores that were refused for their size
	Uncached Uncached `json:"uncached,omitzero"`
}

// Uncached describes keys that readers have loaded several times in a row, without a value being stored.
type Uncached struct {
	Keys     int64            `json:"keys"`
	Loads    int64            `json:"loads"`
	Rejected map[string]int64 `json:"rejected,omitempty"` // fills by [Event.Reason]; the other loads sent none
	Example  Name             `json:"example"`
	VoidedBy string           `json:"voided_by,omitempty"` // for people: a client that voided a lease of Example
}

// Culprit counts events of one kind in the last minute, and describes the newest.
type Culprit struct {
	Count int64  `json:"count"`
	Name         // empty for a flush
	By    string `json:"by,omitempty"` // for people: the client
}

// ClientHost counts the connections from one address.
type ClientHost struct {
	Address string `json:"address"`
	Open    int64  `json:"open"`
	Idle    int64  `json:"idle"` // of Open: without a request for ten seconds
}
