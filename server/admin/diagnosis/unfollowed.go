package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
)

// maxUnfollowed is how many families of keys get a finding.
const maxUnfollowed = 8

const installMapping = "leasectl follow install MAPPING --postgres DSN"

// SumUnfollowed adds up the entries of each family, and puts the one with most stores first.
func SumUnfollowed(all []api.Unfollowed) (sums []api.Unfollowed) {
	for _, u := range all {
		if i := slices.IndexFunc(sums, func(sum api.Unfollowed) bool { return sum.Cause == u.Cause && sum.Prefix == u.Prefix }); i >= 0 {
			sums[i].Stores, sums[i].Intents = sums[i].Stores+u.Stores, sums[i].Intents+u.Intents
		} else {
			sums = append(sums, u)
		}
	}
	slices.SortFunc(sums, func(a, b api.Unfollowed) int {
		return cmp.Or(cmp.Compare(b.Stores, a.Stores), cmp.Compare(a.Prefix.Key, b.Prefix.Key), cmp.Compare(a.Cause, b.Cause))
	})
	return sums
}

func allUnfollowed(o *api.Overview) []api.Unfollowed {
	var all []api.Unfollowed
	for _, m := range reporting(o) {
		all = append(all, m.Report.Unfollowed...)
	}
	return SumUnfollowed(all)
}

// untaggedFills returns how many fills a second were rejected in the last minute, because they lacked the tag of their rule.
func untaggedFills(o *api.Overview) (rate float64) {
	for _, u := range allUnfollowed(o) {
		if u.Cause == api.NoTag {
			rate += float64(u.Stores) / max(Step.Seconds(), Step.Seconds()*float64(len(lastMinute(o.History))))
		}
	}
	return rate
}

const addTags = "Store each value with the tag of its rule, by Tagged. A missing row has no tag, so return an empty value for it."

// unfollowed finds the keys that a follower cannot keep up to date. Those that a program writes with intents need no rule. Its
// invalidations prove less: it may send them only to read its own writes.
func unfollowed(o *api.Overview) (all findings) {
	for _, u := range allUnfollowed(o) {
		f := api.Finding{Command: onKey("trace", u.Example)}
		switch {
		case u.Cause == api.NoRule && u.Stores > 0 && u.Intents == 0:
			f.Problem = fmt.Sprintf("No rule covers keys such as %s, so the follower leaves their values stale", u.Example)
			f.Detail = fmt.Sprintf("Readers have filled such keys %d times in the last ten minutes.", u.Stores)
			f.Cure = "Compare the key with the mapping: its namespace, kind, tenant and id. Correct the program, or add a rule and run `" + installMapping +
				"`. If your writers invalidate these keys themselves, add a rule with ignore = true."
		case u.Cause == api.PlainStore:
			f.Problem = fmt.Sprintf("Followed keys such as %s are stored without a lease, so their values can stay old", u.Example)
			f.Detail = fmt.Sprintf("There were %d plain stores in the last minute. "+
				"Where a rule can only mean that key, they just invalidate it. Elsewhere a late one stays until it expires.", u.Stores)
			f.Cure = "Read these keys with leases, or give the other values another prefix. The flag --lease-only of the nodes rejects such stores."
		case u.Cause == api.NoTag && u.Stores >= minUncachedLoads:
			f.Problem = fmt.Sprintf("Keys such as %s are not cached, because their fills lack the tag of their rule", u.Example)
			f.Detail = fmt.Sprintf("The nodes have rejected %d such fills in the last minute: the follower could not invalidate them.", u.Stores)
			f.Cure = addTags
		default:
			continue
		}
		all = append(all, f)
		if len(all) == maxUnfollowed {
			break
		}
	}
	return all
}

// unmapped finds followers for which the cluster has no mapping, as after a start with empty data directories.
func unmapped(o *api.Overview) (all findings) {
	var namespaces []string
	for _, m := range reporting(o) {
		namespaces = append(namespaces, m.Report.Status.Unmapped...)
	}
	slices.Sort(namespaces)
	for _, namespace := range slices.Compact(namespaces) {
		all = append(all, api.Finding{
			Severity: api.Critical,
			Problem:  fmt.Sprintf("The cluster refuses the proofs of a follower, because it has no mapping for the namespace %q", namespace),
			Detail:   "The mapping was never installed here, or was lost with the data directories. No bound holds: whenever the follower is down or behind, stale values are served.",
			Cure:     "Install the mapping, which also flushes its keys. If it was uninstalled on purpose, stop the follower.",
			Command:  installMapping,
		})
	}
	return all
}

// hasFollower reports whether the cluster has a mapping, or a follower that expects one.
func hasFollower(o *api.Overview) bool {
	return slices.ContainsFunc(reporting(o), func(m *api.Member) bool { return len(m.Report.Status.Followed)+len(m.Report.Status.Unmapped) > 0 })
}
