package replicas

import (
	"errors"
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/client/internal/warning"
)

// position is how far a server has come.
type position struct {
	history string // positions with different ones cannot be compared
	server  string // its id
	address string // tells the servers behind a balancer apart, if their ids may be equal
	applied commits
	sent    commits // of a primary that holds back the end of its log: the part before that
	// unmistakable means that server names one start of one server, and so positions of it never go back.
	unmistakable bool
}

// commits has the spans of each source of commits. They do not touch.
type commits map[string][]span

// span has the numbers from first to last.
type span struct{ first, last uint64 }

func (c commits) add(source string, s span) {
	var kept []span
	for _, old := range c[source] {
		if old.last+1 < s.first || s.last+1 < old.first {
			kept = append(kept, old)
		} else {
			s = span{min(s.first, old.first), max(s.last, old.last)}
		}
	}
	c[source] = append(kept, s)
}

func (c commits) contains(other commits) bool {
	for source, spans := range other {
		for _, s := range spans {
			if !slices.ContainsFunc(c[source], func(own span) bool { return own.first <= s.first && s.last <= own.last }) {
				return false
			}
		}
	}
	return true
}

// covers reports whether the primary had everything that the replica has.
func (primary position) covers(replica position) bool {
	return primary.history == replica.history && primary.applied.contains(replica.applied)
}

// lacksOnlyUnsent reports whether a replica that is behind has everything that the primary has sent.
func (replica position) lacksOnlyUnsent(primary position) bool {
	return primary.sent != nil && replica.applied.contains(primary.sent)
}

// follows returns an error if a server is no replica of this primary.
func (replica position) follows(primary position) error {
	switch {
	case replica.history != primary.history:
		return unproven(fmt.Sprintf("it has %s, and the primary has %s", replica.history, primary.history), correctAddress)
	case replica.server == primary.server:
		return unproven("it has the primary's server id", "give the replica an id of its own")
	}
	return nil
}

const correctAddress = "correct the replica's address, or let it follow the primary"

var errAhead = unproven("it has commits that the primary lacks", correctAddress+"; a replica must not be written")

func unproven(problem, cure string) error {
	return &warning.Cured{Err: errors.New(problem), Cure: cure}
}
