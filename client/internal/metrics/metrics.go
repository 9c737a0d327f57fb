// Package metrics has what the metrics of clientprom and clientotel have in common.
package metrics

import (
	"maps"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// The limits of the buckets of histograms, in seconds.
var (
	Requests = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .1, .5, 1, 5} // to a node nearby, and its failures
	Work     = []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}    // of the database
	Age      = []float64{.1, 1, 5, 15, 60, 300, 1800, 3600, 6 * 3600, 24 * 3600}           // of stale values
)

// Wait is the command of a request that waits for the load of another client. Its duration says nothing about the node.
const Wait = "lg w"

// Text returns a text of the program as a label or an attribute. Prometheus panics if one is not valid UTF-8, and an
// exporter of OpenTelemetry drops all that it was to send.
func Text(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// Result is the label of work that succeeds or fails.
func Result(err error) string {
	if err != nil {
		return "error"
	}
	return "ok"
}

// Freshness is the label of a hit that was compared with the database.
func Freshness(staleFor time.Duration) string {
	if staleFor > 0 {
		return "stale"
	}
	return "fresh"
}

// Counter is a counter that the client keeps itself.
type Counter struct {
	Name, Help string
	Label      string                                  // empty is none
	Values     func(s *client.Stats) map[string]uint64 // by label, or under ""
}

// Counters are the counters of client.Stats that no event has.
var Counters = []Counter{
	{Name: "fills", Help: "Loaded values: stored, or why the cache rejected them.", Label: "result",
		Values: func(s *client.Stats) map[string]uint64 {
			values := map[string]uint64{"stored": s.Fills}
			for reason, n := range s.Refused {
				values[reason.String()] = n
			}
			return values
		}},
	{Name: "warnings", Help: "Values that were changed or not cached, and failovers of the database. The log has the cure.", Label: "cause",
		Values: func(s *client.Stats) map[string]uint64 {
			values := map[string]uint64{warning.Failover.Name: 0, warning.RefusedSign.Name: 0} // an alert sees only the rise of a series that exists
			maps.Copy(values, s.Warnings)
			return values
		}},
	{Name: "connector_statements", Help: "Statements that the connector has spared the database, or added.", Label: "effect",
		Values: func(s *client.Stats) map[string]uint64 {
			if s.Connector == (client.ConnectorStats{}) {
				return nil
			}
			return map[string]uint64{"spared": s.Connector.Spared, "added": s.Connector.Added}
		}},
	{Name: "replica_loads", Help: "Loads of a fence with replicas: on a replica, or why they ran on the primary.", Label: "result",
		Values: func(s *client.Stats) map[string]uint64 {
			n := s.Replicas
			if n == (client.ReplicaStats{}) {
				return nil
			}
			return map[string]uint64{
				"replica": n.OnReplica, "no_lease": n.NoLease, "lagging": n.Lagging, "failed": n.Failed, "unproven": n.Unproven,
			}
		}},
	{Name: "throttled_reads", Help: "Reads that waited for their turn, because the program was overloaded.",
		Values: one(func(s *client.Stats) uint64 { return s.Throttled })},
	{Name: "invalidations", Help: "Keys and tags whose invalidation was acknowledged.",
		Values: one(func(s *client.Stats) uint64 { return s.Invalidations })},
	{Name: "fences", Help: "Fences raised in the database, to end a doubt.", Label: "result",
		Values: func(s *client.Stats) map[string]uint64 {
			return map[string]uint64{"ok": s.Fences, "error": s.FenceErrors}
		}},
	{Name: "unsettled_intents", Help: "Intents whose end was not acknowledged. Their keys are in doubt.",
		Values: one(func(s *client.Stats) uint64 { return s.Unsettled })},
	{Name: "left_stale_keys", Help: "Keys written without the cache that could not be invalidated after the write either.",
		Values: one(func(s *client.Stats) uint64 { return s.LeftStale })},
	{Name: "dials", Help: "Attempts to connect.",
		Values: one(func(s *client.Stats) uint64 { return s.Dials })},
	{Name: "dial_errors", Help: "Attempts to connect that failed.",
		Values: one(func(s *client.Stats) uint64 { return s.DialErrors })},
	{Name: "moved_requests", Help: "Requests that a node directed to another node.",
		Values: one(func(s *client.Stats) uint64 { return s.Moved })},
}

func one(of func(*client.Stats) uint64) func(*client.Stats) map[string]uint64 {
	return func(s *client.Stats) map[string]uint64 { return map[string]uint64{"": of(s)} }
}

// CostCounter is a counter with up to two labels.
type CostCounter struct {
	Name, Help string
	Labels     []string
	Values     func(*client.Stats) map[[2]string]float64 // by labels
}

// CostCounters say what the fence, the connector and each kind cost, and why.
var CostCounters = []CostCounter{
	{"fence_wait_seconds", "The time that loads and writes have waited in a fence for a connection of its pool.", nil, fenceWait},
	{"connector_seconds", "The callers' time that hits have avoided, and the time of hits, misses and writes' waits to subtract from it.", []string{"part"}, connectorTimes},
	{"misses", "Reads that were no hit, by their cause.", []string{"kind", "cause"}, eachKind(func(k *client.KindStats, report func(float64, string)) {
		for cause, n := range k.Misses {
			report(float64(n), string(cause))
		}
	})},
	{"store_requests", "Requests of stores, counters and locks, by their result.", []string{"kind", "result"}, storeRequests},
	{"changes", "Misses by the table, or the kind of the part, that had changed.", []string{"kind", "part"}, eachKind(func(k *client.KindStats, report func(float64, string)) {
		for part, n := range k.Changed {
			report(float64(n), part)
		}
	})},
	{"saved_seconds", "The time that hits would have taken without the cache, as an estimate. Subtract the overhead.", []string{"kind"}, eachKind(func(k *client.KindStats, report func(float64, string)) {
		if k.Loads > 0 {
			report((k.Saved + k.Overhead).Seconds(), "")
		}
	})},
	{"overhead_seconds", "The time of the statements that only cached queries need, with their round trips.", []string{"kind"}, eachKind(func(k *client.KindStats, report func(float64, string)) {
		if k.Overhead > 0 {
			report(k.Overhead.Seconds(), "")
		}
	})},
	{"load_seconds", "The time in loaders.", []string{"kind"}, eachKind(func(k *client.KindStats, report func(float64, string)) {
		if k.Loads > 0 {
			report(k.LoadTime.Seconds(), "")
		}
	})},
}

// eachKind makes the kind the first label. Names that Text makes equal are one series.
func eachKind(of func(k *client.KindStats, report func(value float64, label string))) func(*client.Stats) map[[2]string]float64 {
	return func(s *client.Stats) map[[2]string]float64 {
		values := make(map[[2]string]float64)
		for kind, k := range s.Kinds {
			of(&k, func(value float64, label string) {
				values[[2]string{Text(kind), Text(label)}] += value
			})
		}
		return values
	}
}

func fenceWait(s *client.Stats) map[[2]string]float64 {
	return map[[2]string]float64{{}: s.FenceWait.Seconds()}
}

func connectorTimes(s *client.Stats) map[[2]string]float64 {
	c := s.Connector
	if c == (client.ConnectorStats{}) {
		return nil
	}
	return map[[2]string]float64{
		{"avoided"}: c.Avoided.Seconds(),
		{"hits"}:    c.HitTime.Seconds(),
		{"misses"}:  c.MissTime.Seconds(),
		{"writes"}:  c.WriteWait.Seconds(),
	}
}

func storeRequests(s *client.Stats) map[[2]string]float64 {
	values := make(map[[2]string]float64)
	for name, n := range s.Stores {
		for result, count := range map[string]uint64{
			"hit": n.Hits, "miss": n.Misses, "written": n.Writes, "conflict": n.Conflicts, "error": n.Errors, "unknown": n.Unknown,
		} {
			values[[2]string{Text(name), result}] += float64(count)
		}
	}
	return values
}
