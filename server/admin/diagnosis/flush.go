package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	afterFlush  = "The cache refills by itself; watch the load on the database meanwhile."
	stopFlushes = "Find the client that sends flush_all, such as a scheduled job, and stop it."

	// The history of a key that nobody uses has nothing but the flushes.
	listFlushes = "leasectl trace unused-key # lists the flushes, with their clients"
)

// lastFlush returns the age of a step, or -1.
func lastFlush(history []api.Activity) int {
	return slices.IndexFunc(history, func(a api.Activity) bool { return a.Flushes > 0 })
}

// flushes counts the flushes of the last minute, and has a sentence about a client that sent one, or "".
func flushes(o *api.Overview) (n int64, sender string) {
	var most int64
	for _, m := range reporting(o) {
		f := m.Report.Flushed
		n += f.Count
		if f.Count > most && f.By != "" {
			most, sender = f.Count, fmt.Sprintf(" %s got its last flush from %s.", m.ID, f.By)
		}
	}
	return n, sender
}

// flush explains bursts of loads that hit-rate does not see: they were over before anybody looked, or there never was a better time.
func flush(o *api.Overview) findings {
	age := lastFlush(lastMinute(o.History))
	underLoad := age >= 0 && reads(o.History[age]) >= minReads
	n, sender := flushes(o)
	switch {
	case !underLoad && n < repeated, advised(o, listFlushes):
		return nil
	case n > 1:
		return findings{{
			Problem: fmt.Sprintf("The cache is flushed repeatedly: %d times in the last minute", n),
			Detail:  "Each time, readers load every value from the database again." + sender,
			Cure:    stopFlushes,
			Command: listFlushes,
		}}
	case found(o, "hit-rate"):
		return nil
	}
	return findings{{
		Problem: "The cache was flushed within the last " + span(time.Duration(age+1)*Step),
		Detail:  "Readers had to load every value from the database again." + sender,
		Cure:    afterFlush,
		Command: listFlushes,
	}}
}

// mergedPrefixes reports for an hour that a flush has taken more than its prefix.
func mergedPrefixes(o *api.Overview) findings {
	age := -1
	for _, m := range reporting(o) {
		last := slices.IndexFunc(steps(m.Report), func(a api.Activity) bool { return a.PrefixMerges > 0 })
		if last >= 0 && (age < 0 || last < age) {
			age = last
		}
	}
	if age < 0 {
		return nil
	}
	return findings{{
		Problem: "A flush of a prefix may have dropped other keys within the last " + span(time.Duration(age+1)*Step),
		Detail: "A shard remembers 128 flushed prefixes exactly, and then merges similar ones. So keys that only begin " +
			"like them go too, also sessions and locks.",
		Cure:    api.AvoidPrefixMerges + " This finding stays for an hour.",
		Command: listFlushes,
	}}
}
