package api

// Kind has the reads of the last minute for one kind of values, or for one statement of the connector, as Go clients have reported them.
type Kind struct {
	Prefix    string `json:"prefix"`              // the namespace, the kind's name, and a colon
	Statement string `json:"statement,omitempty"` // without its literals
	ForMS     int64  `json:"for_ms"`              // about the time from the first report to the last

	Reads   int64            `json:"reads"`
	Hits    int64            `json:"hits"` // values that the program could use, near copies included
	Loads   int64            `json:"loads"`
	LoadUS  int64            `json:"load_us"`           // of all Loads
	Misses  map[string]int64 `json:"misses,omitempty"`  // the other reads, by client.MissCause
	Changed map[string]int64 `json:"changed,omitempty"` // misses, by the table or the kind whose change has caused them
}

// Add adds the counts of another report with the same prefix.
func (k *Kind) Add(more *Kind) {
	k.Prefix, k.Statement, k.ForMS = more.Prefix, more.Statement, max(k.ForMS, more.ForMS)
	k.Reads += more.Reads
	k.Hits += more.Hits
	k.Loads += more.Loads
	k.LoadUS += more.LoadUS
	k.Misses, k.Changed = addCounts(k.Misses, more.Misses), addCounts(k.Changed, more.Changed)
}

func addCounts(to, more map[string]int64) map[string]int64 {
	if to == nil {
		to = make(map[string]int64, len(more))
	}
	for name, n := range more {
		to[name] += n
	}
	return to
}

// Change counts the misses that the changes of one table have caused, or those of a kind that is a part of other values.
type Change struct {
	Source string `json:"source"`
	Misses int64  `json:"misses"`
}
