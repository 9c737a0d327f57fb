package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
)

// The hit rate is an average, in which the busy keys hide a kind of keys that is never cached. So these checks do not depend on it.
const (
	minUncachedLoads = 20  // in a minute
	minEmptyLoads    = 120 // without any fill: most applications now and then read a row that does not exist
	maxLoads         = 5   // prefixes in an overview
)

// WorstLoads adds up the entries of each prefix, and returns the first few: those with uncached keys or too large
// values, then those with the most loads.
func WorstLoads(loads []api.Loads, limit int) []api.Loads {
	sums := []api.Loads{}
	for _, l := range loads {
		i := slices.IndexFunc(sums, func(sum api.Loads) bool { return sum.Prefix == l.Prefix })
		if i < 0 {
			i, sums = len(sums), append(sums, api.Loads{Prefix: l.Prefix})
		}
		addLoads(&sums[i], &l)
	}
	slices.SortFunc(sums, func(a, b api.Loads) int {
		return cmp.Or(cmp.Compare(b.Uncached.Loads, a.Uncached.Loads), cmp.Compare(b.TooLarge, a.TooLarge),
			cmp.Compare(b.Granted, a.Granted), cmp.Compare(a.Prefix.Key, b.Prefix.Key))
	})
	return sums[:min(len(sums), limit)]
}

func addLoads(to, l *api.Loads) {
	to.Granted, to.Filled, to.Ended, to.TookUS = to.Granted+l.Granted, to.Filled+l.Filled, to.Ended+l.Ended, to.TookUS+l.TookUS
	to.TooLarge += l.TooLarge
	sum, u := &to.Uncached, &l.Uncached
	if sum.Keys == 0 && u.Keys > 0 {
		sum.Example, sum.VoidedBy, sum.Rejected = u.Example, u.VoidedBy, make(map[string]int64)
	}
	sum.Keys, sum.Loads = sum.Keys+u.Keys, sum.Loads+u.Loads
	for why, n := range u.Rejected {
		sum.Rejected[why] += n
	}
}

func uncached(o *api.Overview) (all findings) {
	for _, l := range o.Loads {
		u := &l.Uncached
		if u.Loads < minUncachedLoads || len(u.Rejected) == 0 && u.Loads < minEmptyLoads && !isMostlyTooLarge(&l) {
			continue
		}
		keys := fmt.Sprintf("%d keys such as %s are", u.Keys, u.Example)
		if u.Keys == 1 {
			keys = u.Example.String() + " is"
		}
		because, cure := whyUncached(&l)
		f := api.Finding{
			Problem: keys + " loaded repeatedly, but not cached: " + because,
			Detail:  fmt.Sprintf("At least %d loads of the last minute stored nothing.", u.Loads),
			Cure:    cure,
			Command: onKey("trace", u.Example),
		}
		if l.Ended > 0 {
			f.Detail += " A load of such keys takes " + micros(l.TookUS/l.Ended) + "."
		}
		if u.VoidedBy != "" {
			f.Detail += " The client " + u.VoidedBy + " has voided a lease."
		}
		all = append(all, f)
	}
	return all
}

// isMostlyTooLarge reports whether the size of the values explains at least half of the uncached loads of a prefix.
func isMostlyTooLarge(l *api.Loads) bool { return 2*l.TooLarge >= l.Uncached.Loads }

// whyUncached explains the most frequent end of the loads.
func whyUncached(l *api.Loads) (because, cure string) {
	if isMostlyTooLarge(l) {
		return "the values are too large", "Store smaller values, or restart the nodes with a higher --max-item-size."
	}
	u := &l.Uncached
	reason, most := "", u.Loads
	for _, n := range u.Rejected {
		most -= n // these sent no fill
	}
	for _, why := range slices.Sorted(maps.Keys(u.Rejected)) {
		if u.Rejected[why] > most {
			reason, most = why, u.Rejected[why]
		}
	}
	if u.VoidedBy != "" && (reason == "superseded" || reason == "unknown") {
		reason = "invalidated" // the owner may no longer know why an old lease ended
	}
	switch reason {
	case "invalidated", "quarantined":
		return "writers invalidate faster than readers load", "Stop the writer, such as a job in a loop, or slow it down. Or speed up the load."
	case "tag":
		return "a tag is invalidated faster than readers load", "Slow down the writer of the tag, use narrower tags, or speed up the load."
	case "superseded", "unknown":
		return "loads take longer than their leases", "Speed up the loads, or let the clients ask for longer leases."
	case "doubt":
		return "the database is not fenced", "Run `" + fenceAll + "`, and give the clients a Fencer."
	case "owner":
		return "shards change their owner during the loads", "Look for a node that restarts or loses its session."
	}
	return "readers send no value", askTheProgram
}

const askTheProgram = "The nodes cannot see why. Read the program's log for values that cannot be cached, and its errors for loads that fail or hang. " +
	"If the rows do not exist, let the client cache that, with NegativeTTL."

func tooLarge(o *api.Overview) findings {
	_, n := repeatedOn(o, func(a api.Activity) float64 { return a.TooLarge })
	if n == 0 || advised(o, largerItems) {
		return nil
	}
	detail := fmt.Sprintf("At least %.0f stores were rejected in the last minute. Each read of these keys goes to the database.", n)
	var prefixes []string
	for _, l := range o.Loads {
		if l.TooLarge > 0 && l.Prefix != (api.Name{}) {
			prefixes = append(prefixes, l.Prefix.String())
		}
	}
	if len(prefixes) > 0 {
		detail += " Such keys begin with " + list(prefixes) + "."
	}
	return findings{{
		Problem: "Clients store values that are too large",
		Detail:  detail,
		Cure:    smallerValues,
		Command: largerItems,
	}}
}

const (
	smallerValues = "Store smaller values, or restart the nodes with a higher limit."
	largerItems   = "leasecached --max-item-size SIZE OTHER-FLAGS"
)
