package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	maxChanges, maxSeldom = 5, 3

	seldomReads, seldomShare = 100, 0.2
	warmUpMS                 = 30_000 // a kind may have only new keys for so long
)

func sumKinds(o *api.Overview) ([]api.Kind, []api.Change) {
	kinds, places := []api.Kind{}, make(map[string]int)
	var total api.Kind
	for _, m := range reporting(o) {
		for _, k := range m.Report.Kinds {
			if _, known := places[k.Prefix]; !known {
				places[k.Prefix], kinds = len(kinds), append(kinds, api.Kind{})
			}
			kinds[places[k.Prefix]].Add(&k)
			total.Add(&k)
		}
	}
	slices.SortFunc(kinds, func(a, b api.Kind) int {
		return cmp.Or(cmp.Compare(b.LoadUS, a.LoadUS), cmp.Compare(a.Prefix, b.Prefix))
	})
	changes := []api.Change{}
	for _, source := range byCount(total.Changed)[:min(len(total.Changed), maxChanges)] {
		changes = append(changes, api.Change{Source: source, Misses: total.Changed[source]})
	}
	return kinds, changes
}

// byCount returns the most frequent name first.
func byCount(counts map[string]int64) []string {
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
}

// MainCause returns the most frequent cause of a kind's misses, and the table or kind behind it. Each may be empty.
func MainCause(k *api.Kind) (cause, source string) {
	cause = cmp.Or(byCount(k.Misses)...)
	if cause == "changed" || cause == "bypassed" { // a kind that runs directly still caches a sample
		source = cmp.Or(byCount(k.Changed)...)
	}
	return cause, source
}

func isSeldom(k *api.Kind) bool {
	return k.Reads >= seldomReads && float64(k.Hits) < seldomShare*float64(k.Reads)
}

// splitStores separates the entries of package store from the cached kinds.
func splitStores(all []api.Kind) (kinds, stores []api.Kind) {
	for _, k := range all {
		if k.Store != nil {
			stores = append(stores, k)
		}
	}
	slices.SortStableFunc(stores, func(a, b api.Kind) int { return cmp.Compare(b.Store.Requests(), a.Store.Requests()) })
	return slices.DeleteFunc(all, func(k api.Kind) bool { return k.Store != nil && k.Reads == 0 }), stores
}

// unlessSeldomKinds wraps a check that guesses the cause of misses. It is silent if those of seldomHits are most of them.
func unlessSeldomKinds(run check) check {
	return func(o *api.Overview) findings {
		var explained, all float64
		for _, k := range o.Kinds {
			if isSeldom(&k) && whySeldom(o, &k).Problem != "" {
				explained += float64(k.Reads - k.Hits)
			}
		}
		for _, a := range lastMinute(o.History) {
			all += a.Misses * Step.Seconds()
		}
		if explained > all/2 {
			return nil
		}
		return run(o)
	}
}

func seldomHits(o *api.Overview) (all findings) {
	for _, k := range o.Kinds {
		if !isSeldom(&k) || len(all) == maxSeldom {
			continue
		}
		f := whySeldom(o, &k)
		if f.Problem == "" {
			continue
		}
		f.Problem = "The kind " + strings.TrimSuffix(k.Prefix, ":") + " seldom hits, because " + f.Problem
		f.Detail = fmt.Sprintf("Of its %d reads in the last minute, %d were hits. A load takes %s.", k.Reads, k.Hits, micros(k.LoadUS/max(1, k.Loads)))
		if k.Statement != "" {
			f.Detail += " Its statement is: " + k.Statement
		}
		f.Command = cmp.Or(f.Command, onKey("watch", api.Name{Key: k.Prefix}))
		all = append(all, f)
	}
	return all
}

// twoReleases returns a note if kinds have hits of side keys.
func twoReleases(o *api.Overview) []string {
	const most = 5
	var names []string
	for _, k := range o.Kinds {
		if k.SideHits > 0 && len(names) < most {
			names = append(names, strings.TrimSuffix(k.Prefix, ":"))
		}
	}
	if names == nil {
		return nil
	}
	return []string{"Two releases of a program store different values in " + strings.Join(names, ", ") + ". Both keep their hits, because one of " +
		"them uses side keys. That ends by itself after a deploy. " +
		"Programs that differ for good save some loads with kinds of their own."}
}

// whySeldom returns the finding for a kind that seldom hits. It returns no problem for the causes that other checks have, and for
// those that are normal with the connector.
func whySeldom(o *api.Overview, k *api.Kind) api.Finding {
	explained := found(o, "evictions", "uncached", "flushed-rule", "follower") || len(lostValues(o, time.Minute)) > 0
	switch cause, source := MainCause(k); {
	case k.Statement != "" && source != "":
		if strings.Contains(k.Advice, source+" to by_index") { // otherwise it runs directly, and needs no fix
			return api.Finding{Problem: source + " changes too often", Cure: sentence(k.Advice)}
		}
	case source != "":
		return api.Finding{
			Problem: source + " changes too often",
			Cure: "Let its values depend on fewer rows, or do not cache them. For a cached query, `leasectl follow explain` says why it depends on a whole table, " +
				"and whether by_index would help.",
		}
	case cause == "schema":
		return api.Finding{Problem: "all cached queries are dropped often", Cure: "Look for a job that runs DDL or TRUNCATE, and for restarts in the follower's log."}
	case k.Statement != "" || explained:
	case cause == "format":
		return api.Finding{
			Problem: "programs replace each other's values in it",
			Cure:    "Give each type, database and language a kind of its own. Two releases with the client of 0.17.0 or later share a kind without that.",
		}
	case cause == "refused":
		return api.Finding{Problem: "its values cannot be cached", Cure: "Read the program's log, which has a warning with the reason."}
	case cause == "bypassed", cause == "absent" && k.ForMS >= warmUpMS:
		return whyAbsent(o, k)
	}
	return api.Finding{}
}

// whyAbsent explains the misses of a kind by what has become of its leases, as far as the nodes report that.
func whyAbsent(o *api.Overview, k *api.Kind) api.Finding {
	var sum api.Loads
	for _, m := range reporting(o) {
		for _, l := range m.Report.Loads {
			if strings.HasPrefix(l.Prefix.Key, k.Prefix) {
				addLoads(&sum, &l)
			}
		}
	}
	switch half := sum.Granted / 2; {
	case sum.Filled > half:
		return api.Finding{
			Problem: "its keys are not read again before they change or expire",
			Cure:    "Check that its ids repeat, and that its TTL is long enough. Otherwise do not cache it.",
		}
	case sum.TooLarge > half:
		return api.Finding{Problem: "its values are too large", Cure: smallerValues}
	case sum.Ended < half:
		return api.Finding{Problem: "its readers send no value", Cure: askTheProgram}
	}
	return api.Finding{
		Problem: "its keys have no value when they are read",
		Cure:    "Watch whether its ids repeat, whether its loads fill, and with which TTL.",
	}
}
