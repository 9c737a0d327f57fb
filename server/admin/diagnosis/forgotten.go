package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// forgotten reports for an hour that a node has given up removals, because the old values outlast the outage.
func forgotten(_ *api.Overview, m *api.Member) findings {
	history := steps(m.Report)
	what := "invalidations"
	age := slices.IndexFunc(history, func(a api.Activity) bool { return a.ForgottenDeletes > 0 })
	if age < 0 {
		what = "stores"
		age = slices.IndexFunc(history, func(a api.Activity) bool { return a.ForgottenStores > 0 })
	}
	if age < 0 {
		return nil
	}
	return findings{{
		Problem: fmt.Sprintf("%s has forgotten failed %s within the last %s", m.ID, what, span(time.Duration(age+1)*Step)),
		Detail: "It could not reach their owners, and had no room to remember them all. Unless the clients have repeated them, " +
			"those keys keep their old values until they expire. Update and the follower are not affected.",
		Cure: "Once all nodes reach each other, flush the prefixes that hold copies of rows; a flush of all keys would also " +
			"end the sessions and locks that are not durable. This finding stays for an hour, even after a flush.",
		Command: "leasectl flush --prefix PREFIX",
	}}
}
