package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

// tightRoom leaves a margin, because values are not spread evenly.
const tightRoom = 0.9

// durableRoom finds the nodes whose room is tight now, or would be after the loss of another node.
func durableRoom(o *api.Overview, m *api.Member) findings {
	d := m.Report.Status.Durable
	if d == nil {
		return nil
	}
	now, afterLoss := d.FullAfterLoss(0), d.FullAfterLoss(durableBytes(o))
	f := api.Finding{
		Problem: fmt.Sprintf("%s uses %s of its room for durable values", m.ID, percent(now)),
		Detail:  "When that is full, new sessions, carts and locks are refused.",
		Cure:    fmt.Sprintf("Raise the --memory of %s, of which the room is a third, add a node, or shorten the TTLs.", m.ID),
		Command: "leasectl durable",
	}
	switch {
	case afterLoss < tightRoom:
		return nil
	case lacksDurableRoom(m):
		f.Severity = api.Critical
	case now < tightRoom && d.WorstLoss != "":
		f.Problem = fmt.Sprintf("without %s, %s would need %s of its room for durable values", d.WorstLoss, m.ID, percent(afterLoss))
		f.Detail = fmt.Sprintf("While %s restarts or is down, new sessions, carts and locks may be refused, and shards may lack a backup.",
			d.WorstLoss)
	}
	return findings{f}
}

func durableBytes(o *api.Overview) (all int64) {
	for _, m := range reporting(o) {
		if d := m.Report.Status.Durable; d != nil {
			all += d.OwnedBytes()
		}
	}
	return all
}

func lacksDurableRoom(m *api.Member) bool {
	d := m.Report.Status.Durable
	return d != nil && d.UsedBytes >= d.RoomBytes
}

func hasDamagedJournal(m *api.Member) bool {
	return m.Report != nil && m.Report.Status.Durable != nil && m.Report.Status.Durable.JournalDamaged
}

func durableDisk(o *api.Overview, m *api.Member) findings {
	d := m.Report.Status.Durable
	if d == nil || d.DiskError == "" {
		return nil
	}
	if d.JournalDamaged {
		return findings{{
			Severity: api.Critical,
			Problem:  "the journal of " + m.ID + " is damaged",
			Detail: fmt.Sprintf("The node uses none of its durable values, and takes no new ones. "+
				"It has no session until other nodes own its shards. The cause: %s.", d.DiskError),
			Cure: "Start any node that is down. If the other nodes have intact copies, this one goes on by itself within a minute. " +
				"Only if durable keys still wait then, restart it with --accept-older-journal, or delete its journal.",
			Command: "leasectl durable",
		}}
	}
	if d.DiskShortfallBytes > 0 {
		return findings{smallDisk(o, m)}
	}
	effect := "It refuses changes of durable keys, and serves all else."
	if len(o.Nodes) > 1 {
		effect = "Other nodes take its shards, if they can. Until then, changes of their durable keys are refused."
	}
	return findings{{
		Severity: api.Critical,
		Problem:  m.ID + " cannot write durable values to its disk",
		Detail:   fmt.Sprintf("%s The cause: %s.", effect, d.DiskError),
		Cure: "Free, enlarge or repair the disk of its --data-dir; the node then goes on by itself. " +
			"Remove nothing from the data directory.",
		Command: "df -h DATA-DIR",
	}}
}

// smallDisk describes a node whose disk works, but is too small for its durable values.
func smallDisk(o *api.Overview, m *api.Member) api.Finding {
	effect := "It refuses new values. Deletes still work."
	if len(o.Nodes) > 1 {
		effect = "Other nodes take its shards, if they can. It takes them back once its disk is large enough, " +
			"and otherwise tries again after an hour."
	}
	return api.Finding{
		Severity: api.Critical,
		Problem:  "the disk of " + m.ID + " is too small for its durable values",
		Detail:   fmt.Sprintf("%s The node says: %s.", effect, m.Report.Status.Durable.DiskError),
		Cure: "Enlarge the disk of its --data-dir, free space on it, or delete durable values; the node then goes on by itself. " +
			"Remove nothing from the data directory.",
		Command: "df -h DATA-DIR",
	}
}

// lossShownFor is how long a loss stays a finding.
const lossShownFor = time.Hour

// durableLoss reports a recent loss of durable values. It goes by the node that knows the most, because one that has just joined may
// know nothing.
func durableLoss(o *api.Overview) findings {
	var loss api.DurableLoss
	for _, m := range reporting(o) {
		d := m.Report.Status.Durable
		if d != nil && d.LastLoss != nil && d.LastLoss.AgoMS < lossShownFor.Milliseconds() && d.LastLoss.Shards > loss.Shards {
			loss = *d.LastLoss
		}
	}
	if loss.Shards == 0 {
		return nil
	}
	ago := (time.Duration(loss.AgoMS) * time.Millisecond).Round(time.Second)
	return findings{{
		Problem: fmt.Sprintf("the durable values of %d shards were lost %v ago", loss.Shards, ago),
		Detail:  "Their sessions and carts are gone, their counters began at zero, and a lock may have had two holders.",
		Cure: "Check the work that ran under locks at that time. The nodes' logs show which of them had failed together. " +
			"This finding stays for an hour.",
		Command: "leasectl nodes",
	}}
}

func cachesWithinDurable(o *api.Overview) findings {
	var kinds []string
	var declared shard.Prefixes
	for _, m := range reporting(o) {
		d := m.Report.Status.Durable
		if d == nil || len(d.CachesWithin) == 0 {
			continue
		}
		kinds = append(kinds, d.CachesWithin...)
		declared = nil
		for _, p := range d.Prefixes {
			declared = append(declared, p.Prefix)
		}
	}
	if len(kinds) == 0 {
		return nil
	}
	slices.Sort(kinds)
	wide := "PREFIX"
	if i := declared.Of([]byte(kinds[0])); i >= 0 {
		wide = quote(declared[i])
	}
	names := strings.Join(slices.Compact(kinds), ", ")
	return findings{{
		Problem: fmt.Sprintf("nothing is cached under %s, because these keys are durable", names),
		Detail: "A typed cache, or another reader with leases, has asked for them within five minutes. " +
			"Each of its reads goes to the database.",
		Cure: "Replace the durable prefix by those of the sessions, carts and locks, which keep their values. " +
			"Or give the cache another name.",
		Command: "leasectl durable narrow " + wide + " LONGER-PREFIX",
	}}
}

// durableNotes are no findings, because a single node may be what its operator wants.
func durableNotes(o *api.Overview) []string {
	if all := reporting(o); len(o.Nodes) == 1 && len(all) == 1 && all[0].Report.Status.Durable != nil {
		return []string{
			"Durable values are only on the disk of this node, because a single node has no backup. " +
				"Three nodes survive the loss of a disk.",
		}
	}
	return nil
}
