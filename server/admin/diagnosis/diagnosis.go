// Package diagnosis turns the reports of nodes into findings: what is wrong, and how to fix it.
// The dashboard, leasectl top and leasectl doctor all show its results.
//
// The package is pure: its only input is the overview, which includes the time. A check reports the
// cause of a problem and not its symptoms, and reports nothing for a healthy cluster, however idle or busy.
//
// The Go API of this package may change in any release.
package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// checks lists causes before their effects, which is the order of findings of the same severity.
var checks = []struct {
	name string
	run  check
}{
	{"quorum", quorum},
	{"data-disk", eachReport(dataDisk)},
	{"data-directory", eachReport(vanishedDirectory)},
	{"crashes", eachReport(crashLoop)},
	{"certificate", certificates},
	{"partition", partitions},
	{"node", eachMember(lostNode)},
	{"starting", eachMember(starting)},
	{"durable-disk", eachReport(durableDisk)},
	{"durable-wait", durableWait},
	{"durable-loss", durableLoss},
	{"durable-room", eachReport(durableRoom)},
	{"backups", missingBackups},
	{"durable-cache", cachesWithinDurable},
	{"slow-node", slowNodes},
	{"slow-network", slowNetwork},
	{"late-holder", lateHolders},
	{"no-copies", noCopies},
	{"forgotten", eachReport(forgotten)},
	{"clock", eachReport(clock)},
	{"files", mayAdviseRestart(eachReport(files))},
	{"connections", mayAdviseRestart(eachReport(connections))},
	{"overload", eachReport(overload)},
	{"memory", mayAdviseRestart(eachReport(memory))},
	{"disk-tier", eachReport(diskTier)},
	{"evictions", mayAdviseRestart(evictions)},
	{"database", reportedHarms},
	{"mapping", unmapped},
	{"follower", follower},
	{"unfollowed", unfollowed},
	{"flushed-rule", flushedRules},
	{"intents", afterLoss(intents)},
	{"full-intents", fullIntents},
	{"fence", doubts},
	{"stampede", afterLoss(stampede)},
	{"hot-key", hotKey},
	{"uncached", mayAdviseRestart(afterLoss(uncached))},
	{"uncached-queries", uncachedQueries},
	{"seldom-hits", seldomHits},
	{"connector-cost", costlyConnectors},
	{"hit-rate", unlessSeldomKinds(hitRate)},
	{"item-size", mayAdviseRestart(itemSizes)},
	{"too-large", mayAdviseRestart(tooLarge)},
	{"flush", flush},
	{"merged-prefixes", mergedPrefixes},
	{"logins", logins},
	{"access", denied},
	{"tls", handshakes},
	{"protocol", binaryClients},
	{"unavailable", unavailable},
	{"zones", mayAdviseRestart(zones)},
	{"drained-voter", eachMember(drainedVoter)},
	{"drained", eachMember(drained)},
	{"versions", mayAdviseRestart(versions)},
}

// Examine completes an overview that has its members and hot keys: it adds the sums, the states and the findings.
func Examine(o *api.Overview) {
	sum(o)
	for i := range o.Nodes {
		m := &o.Nodes[i]
		m.RoundTripUS = shortestRoundTrip(o, func(_, to string) bool { return to == m.ID })
		m.State = stateOf(o, m)
	}
	countOnlyCopies(o)
	o.Findings = []api.Finding{}
	for _, c := range checks {
		add(o, c.name, c.run(o))
	}
	nameFollowedDatabase(o)
	sumDurable(o) // after the checks, which explain evictions by the other values alone
}

func add(o *api.Overview, check string, more findings) {
	for _, f := range more {
		f.Check, f.Severity = check, cmp.Or(f.Severity, api.Warning)
		o.Findings = append(o.Findings, f)
	}
	rank := map[string]int{api.Critical: 0, api.Warning: 1}
	slices.SortStableFunc(o.Findings, func(a, b api.Finding) int { return rank[a.Severity] - rank[b.Severity] })
}

// found reports whether one of some earlier checks has a finding.
func found(o *api.Overview, checks ...string) bool {
	return slices.ContainsFunc(o.Findings, func(f api.Finding) bool { return slices.Contains(checks, f.Check) })
}

// advised reports whether an earlier finding has a command.
func advised(o *api.Overview, command string) bool {
	return slices.ContainsFunc(o.Findings, func(f api.Finding) bool { return f.Command == command })
}

type (
	findings    []api.Finding // warnings, unless they say otherwise
	check       func(*api.Overview) findings
	memberCheck func(*api.Overview, *api.Member) findings
)

// afterLoss wraps a check that blames clients, and adds a recent loss of a node as the likely cause. When a node fails, loads and
// intents are cut off, and many readers miss at once.
func afterLoss(run check) check {
	return func(o *api.Overview) findings {
		all, lost := run(o), lostValues(o, time.Minute)
		for i := 0; i < len(all) && len(lost) > 0; i++ {
			all[i].Problem += ", likely as a consequence of the loss of " + list(lost)
			all[i].Cure = "Act only if this lasts for more than a minute. " + all[i].Cure
		}
		return all
	}
}

func eachMember(run memberCheck) check {
	return func(o *api.Overview) (all findings) {
		for i := range o.Nodes {
			for _, f := range run(o, &o.Nodes[i]) {
				f.Nodes = []string{o.Nodes[i].ID}
				all = append(all, f)
			}
		}
		return all
	}
}

func eachReport(run memberCheck) check {
	return eachMember(func(o *api.Overview, m *api.Member) findings {
		if m.Report == nil {
			return nil
		}
		return run(o, m)
	})
}

// reporting returns the members that have a report.
func reporting(o *api.Overview) (members []*api.Member) {
	for i := range o.Nodes {
		if o.Nodes[i].Report != nil {
			members = append(members, &o.Nodes[i])
		}
	}
	return members
}

// nodesWith returns the ids of the members whose reports match.
func nodesWith(o *api.Overview, match func(*api.Report) bool) (ids []string) {
	for _, m := range reporting(o) {
		if match(m.Report) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
