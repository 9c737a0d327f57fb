package diagnosis

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// Step is the span of time of an api.Activity. All nodes of a cluster must use the same.
const Step = 10 * time.Second

const (
	stepsPerMinute = int(time.Minute / Step)
	maxBlocked     = 3 // of each kind
)

// sum adds up the reports. Histories are aligned by age, so wrong clocks do not shift them.
func sum(o *api.Overview) {
	o.StepMS = Step.Milliseconds()
	for _, m := range reporting(o) {
		r := m.Report
		addActivity(&o.Recent, &r.Recent)
		for age, a := range steps(r) {
			if age == len(o.History) {
				o.History = append(o.History, api.Activity{})
			}
			addActivity(&o.History[age], &a)
		}
		o.Pending.Leases += r.Status.Leases.Live
		o.Pending.Parked += r.Status.Leases.Parked
		o.Pending.Intents += r.Status.Intents.LiveFenced + r.Status.Intents.LiveBounded
		o.Pending.DoubtedKeys += r.Status.Doubts.Keys
		o.Pending.DoubtedShards += r.Status.Doubts.Shards
		o.Blocked = append(o.Blocked, r.Blocked...)
		o.MoreBlocked += r.MoreBlocked
		o.Prefixes = append(o.Prefixes, r.Prefixes...)
		o.Loads = append(o.Loads, r.Loads...)
	}
	o.Kinds, o.Changes = sumKinds(o)
	o.Kinds, o.Stores = splitStores(o.Kinds)
	o.Connectors = sumConnectors(o.Kinds)
	o.Kinds = slices.DeleteFunc(o.Kinds, func(k api.Kind) bool { return k.Payback != nil })
	completeAdvice(o)
	o.Prefixes = LargestPrefixes(o.Prefixes, maxPrefixes)
	o.Loads = WorstLoads(o.Loads, maxLoads)
	worst := WorstBlocked(o.Blocked)
	o.MoreBlocked += int64(len(o.Blocked) - len(worst))
	o.Blocked = worst
}

// sumDurable adds up the durable values of each prefix, and adds them to the memory by prefix.
func sumDurable(o *api.Overview) {
	for _, m := range reporting(o) {
		if m.Report.Status.Durable == nil {
			continue
		}
		for _, p := range m.Report.Status.Durable.Prefixes {
			i := slices.IndexFunc(o.Durable, func(sum api.DurablePrefix) bool { return sum.Prefix == p.Prefix })
			if i < 0 {
				o.Durable = append(o.Durable, p)
			} else {
				o.Durable[i].Values += p.Values
				o.Durable[i].Bytes += p.Bytes
			}
			o.Prefixes = append(o.Prefixes, api.PrefixMemory{Prefix: api.NameOf([]byte(p.Prefix)), Bytes: p.Bytes})
		}
	}
	o.Prefixes = LargestPrefixes(o.Prefixes, maxPrefixes)
}

// steps returns the activity of a node, the newest first. The first two overlap.
func steps(r *api.Report) []api.Activity { return append([]api.Activity{r.Recent}, r.History...) }

// lastMinute returns the steps of the last minute. Checks for short events look at these, so that
// a person has the time to see the finding.
func lastMinute(history []api.Activity) []api.Activity {
	return history[:min(len(history), stepsPerMinute)]
}

// peak returns the largest number of events in one step of a node's last minute.
func peak(r *api.Report, rate func(api.Activity) float64) (events float64) {
	young := time.Duration(r.Status.UptimeMS) * time.Millisecond
	for _, a := range lastMinute(steps(r)) {
		events = max(events, rate(a)*min(Step, young).Seconds())
	}
	return math.Round(events)
}

// Rates returns the fields of a that count events.
func Rates(a *api.Activity) []*float64 {
	return []*float64{
		&a.Requests, &a.Unavailable, &a.Shed, &a.Hits, &a.Misses, &a.Waits, &a.Bypasses, &a.Copies,
		&a.Stores, &a.TooLarge, &a.LateFills, &a.Invalidations, &a.TagBumps, &a.Flushes, &a.Evictions, &a.Expiries,
		&a.ExpiredIntents, &a.OutOfMemory, &a.RefusedConns, &a.BinaryConns, &a.FailedLogins, &a.Denied, &a.FailedTLS,
		&a.ForgottenStores, &a.ForgottenDeletes, &a.PrefixMerges, &a.RefusedIntents,
		&a.CopyHits, &a.MisdirectedCopies, &a.RefusedHolders,
	}
}

func addActivity(to, a *api.Activity) {
	sums := Rates(to)
	for i, rate := range Rates(a) {
		*sums[i] = math.Round((*sums[i]+*rate)*100) / 100
	}
	to.P50US, to.P99US = max(to.P50US, a.P50US), max(to.P99US, a.P99US)
	to.LoadP99US, to.MostParked = max(to.LoadP99US, a.LoadP99US), max(to.MostParked, a.MostParked)
}

// WorstBlocked sorts keys by their waiting readers, then by age, and returns the first few of each kind.
func WorstBlocked(keys []api.Blocked) []api.Blocked {
	slices.SortFunc(keys, func(a, b api.Blocked) int {
		return cmp.Or(cmp.Compare(b.Parked, a.Parked), cmp.Compare(b.ForMS, a.ForMS), cmp.Compare(a.Key, b.Key))
	})
	worst, kinds := []api.Blocked{}, make(map[string]int)
	for _, k := range keys {
		kinds[k.By]++
		if kinds[k.By] <= maxBlocked {
			worst = append(worst, k)
		}
	}
	return worst
}
