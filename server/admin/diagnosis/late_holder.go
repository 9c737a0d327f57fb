package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
)

// lateHolders names the clients that often drop their copies late. One client is usually late at all nodes.
func lateHolders(o *api.Overview) findings {
	var late []api.Holder
	for _, m := range o.Nodes {
		if m.Report != nil {
			late = append(late, m.Report.LateHolders...)
		}
	}
	if len(late) == 0 {
		return nil
	}
	worst := slices.MaxFunc(late, func(a, b api.Holder) int { return cmp.Compare(a.LateMS, b.LateMS) })
	f := api.Finding{
		Problem: fmt.Sprintf("The client %s delays writers", worst),
		Detail: "It often drops its copy of a changed key more than 10 ms late, and writers wait for up to 70 ms. " +
			"The nodes limit that to about 1 % of the time by shorter leases, which slow its own reads.",
		Cure: "Check that process for a lack of CPU time, for pauses, and for a slow network. " +
			"With a negative NearBytes in its options, it keeps no copies of values.",
		Command: "leasectl inspect KEY",
	}
	if slices.ContainsFunc(late, func(h api.Holder) bool { return h.Name.String() != worst.Name.String() }) {
		f.Detail += " Other clients are late too, so the cause may be in the nodes or their network."
	}
	return findings{f}
}
