package verify

import (
	"slices"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Report has the findings of a job, in the form of -o json.
type Report struct {
	Same        int64        `json:"same"`
	Different   int64        `json:"different"`
	Skipped     int64        `json:"skipped"`
	Invalidated int64        `json:"invalidated"`
	Differences []Difference `json:"differences"` // the first maxDifferences
	Reasons     []Reason     `json:"skipped_by_reason"`
}

const maxDifferences = 1000

// Difference is a value that the cache serves although the database has something else.
type Difference struct {
	api.Name
	Mismatch
	AgeMS int64 `json:"age_ms"` // since the value was stored; it has been wrong for at most that long
}

// Reason counts the values of one rule that were not compared for one reason.
type Reason struct {
	Reason  string   `json:"reason"`
	Rule    string   `json:"rule,omitempty"`
	Count   int64    `json:"count"`
	Example api.Name `json:"example"`
	Detail  string   `json:"detail,omitempty"` // of the example
}

// Why a value was not compared.
const (
	noRule       = "no rule"
	ignored      = "ignored"
	changed      = "changed meanwhile"
	onDisk       = "on disk"
	otherVersion = "other version"
	generation   = "generation"
	sideKey      = "side key"

	// These leave a gap in what the mapping was meant to check.
	unusableKey = "unusable key"
	unreadable  = "unreadable value"
	otherShape  = "other shape"
	queryFailed = "query failed"
)

// skip is an error that concerns one value, and does not stop the job.
type skip struct{ reason, detail string }

func (s *skip) Error() string { return s.detail }

// Done counts the keys with a result.
func (r *Report) Done() int64 { return r.Same + r.Different + r.Skipped }

// HasGaps reports whether values could not be compared although they have a rule, or whether none of the keys was compared.
func (r *Report) HasGaps() bool {
	return r.Skipped > 0 && r.Skipped == r.Done() || slices.ContainsFunc(r.Reasons, func(s Reason) bool {
		return slices.Contains([]string{unusableKey, unreadable, otherShape, queryFailed}, s.Reason)
	})
}

func (r *Report) addSkipped(key []byte, rule *mapping.Rule, why *skip) {
	entry := Reason{Reason: why.reason, Example: api.NameOf(key), Detail: why.detail}
	if rule != nil {
		entry.Rule = rule.Key
	}
	i := slices.IndexFunc(r.Reasons, func(s Reason) bool { return s.Reason == entry.Reason && s.Rule == entry.Rule })
	if i < 0 {
		i, r.Reasons = len(r.Reasons), append(r.Reasons, entry)
	}
	r.Reasons[i].Count++
	r.Skipped++
}

func (r *Report) addDifference(key []byte, v *Value, m *Mismatch) {
	r.Different++
	if len(r.Differences) < maxDifferences {
		r.Differences = append(r.Differences, Difference{api.NameOf(key), *m, v.Age.Milliseconds()})
	}
}
