package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
)

// OldestProofs returns, for each mapping, the state of the node that is worst off. Nodes without a session serve nothing anyway.
func OldestProofs(o *api.Overview) (worst []api.Followed) {
	for _, m := range reporting(o) {
		for _, f := range m.Report.Status.Followed {
			switch i := slices.IndexFunc(worst, func(w api.Followed) bool { return w.Namespace == f.Namespace }); {
			case m.State == api.StateNoSession:
			case i < 0:
				worst = append(worst, f)
			case f.ProofAgeMS > worst[i].ProofAgeMS:
				worst[i] = f
			}
		}
	}
	return worst
}

// firstProofMS is how long a node that has just started may lack a proof.
const firstProofMS = 3000

const runFollower = "leasectl follow run MAPPING --postgres DSN"

func follower(o *api.Overview) (all findings) {
	if found(o, "quorum") {
		return nil
	}
	for _, f := range OldestProofs(o) {
		keys := list(f.Prefixes[:min(len(f.Prefixes), 3)])
		finding := api.Finding{
			Problem: "The follower of " + keys + " is behind",
			Detail: fmt.Sprintf("Its newest proof is %s old, and its lag was %s then. Beyond the bound of %s, readers of the followed keys go to the database.",
				millis(f.ProofAgeMS), millis(f.LagMS), millis(f.BoundMS)),
			Cure: "Read the follower's log, and start one if none runs. After a large transaction it catches up by itself.", Command: runFollower,
		}
		if f.BoundMS == 0 {
			finding.Detail = fmt.Sprintf("There has been no proof for %s, so readers of the followed keys go to the database.", millis(f.ProofAgeMS))
		}
		if !f.Proven {
			finding.Severity, finding.Problem = api.Critical, "No follower proves "+keys+", so these keys are not cached"
		}
		if f.ProofAgeMS > cmp.Or(f.BoundMS/2, firstProofMS) {
			all = append(all, finding)
		}
	}
	return all
}
