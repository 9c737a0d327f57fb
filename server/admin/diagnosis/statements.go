package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
)

// adviceByCause is for the misses of the connector that do not depend on the statement.
var adviceByCause = map[string]string{
	"transaction": "it runs inside a transaction, where nothing is cached: read outside of transactions unless you need their snapshot or locks",
	"session":     "its connection has a temporary table, or other settings than a new connection: put the settings into the DSN",
	"unconfirmed": "writes or locks of its program are waiting for the follower: check the follower's lag, and the program's log for late writes",
	"unavailable": "its program found no follower or could not use the cache: unless a follower has just started or a table was added, read the logs of both",
}

// completeAdvice replaces the advice of the statements that mostly miss for such a cause.
func completeAdvice(o *api.Overview) {
	for i := range o.Kinds {
		k := &o.Kinds[i]
		switch cause, _ := MainCause(k); {
		case k.Statement == "", 2*k.Misses[cause] <= k.Reads:
		case cause == "unavailable" && !slices.Contains(namespacesWithTables(o), namespaceOf(k)):
			k.Advice = "no mapping with tables has its namespace: " + cureNamespace
		default:
			k.Advice = cmp.Or(adviceByCause[cause], k.Advice)
		}
	}
}

const cureNamespace = "give client.Options.Namespace and the mapping the same namespace, and install the mapping"

func namespacesWithTables(o *api.Overview) (all []string) {
	for _, f := range OldestProofs(o) {
		if slices.Contains(f.Prefixes, f.Namespace+reserved.MarkerPrefix) {
			all = append(all, f.Namespace)
		}
	}
	return all
}

// uncachedQueries finds what keeps most reads of a connector out of the cache, and the tables that are newer than the installation. Any program
// has some statements that are not cached; those are for Notes.
func uncachedQueries(o *api.Overview) (all findings) {
	const install = "leasectl follow install MAPPING --postgres DSN"
	for _, k := range o.Kinds {
		reason, cure, _ := strings.Cut(k.Advice, ": ")
		if strings.HasSuffix(reason, reserved.NewerTable) && !slices.ContainsFunc(all, func(f api.Finding) bool { return f.Problem == reason }) {
			all = append(all, api.Finding{Problem: reason, Detail: "So this statement is not cached: " + k.Statement, Cure: sentence(cure), Command: install})
		}
	}
	explained, mapped := len(all) > 0, namespacesWithTables(o)
	for _, sum := range statementsByNamespace(o.Kinds) {
		cause, _ := MainCause(&sum)
		example := slices.IndexFunc(o.Kinds, func(k api.Kind) bool {
			return namespaceOf(&k) == sum.Prefix && 2*k.Misses[cause] > k.Reads && k.Advice != ""
		})
		switch {
		case found(o, "quorum", "mapping", "follower"):
		case cause == "unavailable" && !slices.Contains(mapped, sum.Prefix):
			all = append(all, api.Finding{
				Problem: connectorOf(sum.Prefix) + " caches nothing, because no mapping with tables has its namespace",
				Detail:  fmt.Sprintf("Its namespace is %q, and the namespaces with tables are %q.", sum.Prefix, mapped), Cure: sentence(cureNamespace), Command: install,
			})
		case example < 0, !isSeldom(&sum):
		case cause == "refused" && !explained, adviceByCause[cause] != "":
			k := &o.Kinds[example]
			all = append(all, api.Finding{
				Problem: fmt.Sprintf("%s caches few reads, mostly for the cause %q", connectorOf(sum.Prefix), cause),
				Detail:  fmt.Sprintf("Of its %d reads in the last minute, %d were hits. The costliest such statement is: %s", sum.Reads, sum.Hits, k.Statement),
				Cure:    sentence(k.Advice), Command: "leasectl top",
			})
		}
	}
	return all
}

// Notes returns the advice for the costliest statements that often miss, the kinds with two releases, what a single node cannot
// keep, and harmless doubts. They are no problems.
func Notes(o *api.Overview) (all []string) {
	const most = 5
	for _, k := range o.Kinds {
		if k.Advice != "" && 4*(k.Reads-k.Hits-k.Misses["new"]-k.Misses["absent"]) > k.Reads && len(all) < most {
			all = append(all, fmt.Sprintf("%s had %d hits in %d reads. %s", strings.TrimSuffix(k.Prefix, ":"), k.Hits, k.Reads, sentence(k.Advice)))
		}
	}
	return slices.Concat(all, twoReleases(o), durableNotes(o), harmlessDoubts(o))
}

// sentence gives a text a capital and a full stop. It leaves the case of a name such as public.book.
func sentence(text string) string {
	if word, _, _ := strings.Cut(text, " "); word != "" && word[0] < utf8.RuneSelf && !strings.Contains(word, ".") {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return text + "."
}
