package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
)

// statementsByNamespace adds up the kinds of connectors. The Prefix of each sum is its namespace.
func statementsByNamespace(kinds []api.Kind) (sums []api.Kind) {
	for _, k := range kinds {
		if k.Statement == "" {
			continue
		}
		k.Prefix = namespaceOf(&k)
		i := slices.IndexFunc(sums, func(sum api.Kind) bool { return sum.Prefix == k.Prefix })
		if i < 0 {
			i, sums = len(sums), append(sums, api.Kind{})
		}
		sums[i].Add(&k)
	}
	return sums
}

// namespaceOf takes a statement.
func namespaceOf(k *api.Kind) string {
	return k.Prefix[:max(0, strings.LastIndex(strings.TrimSuffix(k.Prefix, ":"), reserved.MarkerPrefix))]
}

func connectorOf(namespace string) string {
	if namespace == "" {
		return "The connector"
	}
	return fmt.Sprintf("The connector of the namespace %q", namespace)
}

func sumConnectors(kinds []api.Kind) (all []api.Connector) {
	for _, sum := range statementsByNamespace(kinds) {
		if sum.Savings == (api.Savings{}) {
			continue
		}
		verdict := "pays"
		if sum.Savings.NetUS() <= 0 {
			verdict = "does not pay"
			if sum.Reads < seldomReads {
				verdict += " yet, after only a few reads"
			}
		}
		all = append(all, api.Connector{
			Namespace: sum.Prefix, ForMS: sum.ForMS, Reads: sum.Reads, Savings: sum.Savings,
			Verdict: fmt.Sprintf("%s %s: in the last minute, hits saved the database %s, and misses and barriers cost it %s.",
				connectorOf(sum.Prefix), verdict, micros(sum.Savings.AvoidedUS), micros(sum.Savings.OverheadUS)),
		})
	}
	return all
}

func costlyConnectors(o *api.Overview) (all findings) {
	for _, c := range o.Connectors {
		if c.Savings.NetUS() < 0 && c.Reads >= seldomReads && c.ForMS >= warmUpMS && !found(o, "follower", "mapping", "uncached-queries") {
			all = append(all, api.Finding{
				Problem: connectorOf(c.Namespace) + " costs the database more than it saves",
				Detail:  c.Verdict + " Decoding the log for the follower costs more on top of that.",
				Cure:    "If this is the program's usual load, and its costliest statements cannot be made to hit, remove the connector, and then its follower.",
				Command: "leasectl top",
			})
		}
	}
	return all
}
