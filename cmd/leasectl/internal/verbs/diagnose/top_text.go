package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// These leave room for the rest on a small terminal.
const topFindings, topKinds = 4, 10

// addOverview adds one view of top. It fits 80 columns, if names are short.
func addOverview(s *render.Screen, v *api.Overview, flags *diagnosis.Outside) {
	a, p := &v.Recent, v.Pending
	s.Line(render.Bold, fmt.Sprintf("%s  cluster %s from %s, leader %s", v.Time.Local().Format(time.TimeOnly), v.Cluster, v.Node, cmp.Or(v.Leader, "none")))
	if slices.ContainsFunc(v.Nodes, func(m api.Member) bool { return m.Report != nil }) {
		s.Line(render.Plain, fmt.Sprintf("requests  %.0f/s, %.0f/s rejected; hits %s; p99 %s, of loads %s",
			a.Requests, a.Unavailable, hitText(a, a.CopyHits), microsText(a.P99US), microsText(a.LoadP99US)))
		s.Line(render.Plain, fmt.Sprintf("values    %.0f/s stored, %.0f/s invalidated, %.0f/s expired, %.0f/s evicted", a.Stores, a.Invalidations, a.Expiries, a.Evictions))
		s.Line(render.Plain, fmt.Sprintf("now       %d leases, %d waiting, %d intents; in doubt: %d keys, %d shards", p.Leases, p.Parked, p.Intents, p.DoubtedKeys, p.DoubtedShards))
	}
	s.Line(render.Plain, "")
	verdict := problemCount(v.Findings)
	if len(v.Findings) > 0 {
		verdict += "; `leasectl doctor` says what to do"
	}
	s.Line(render.Plain, verdict+".")
	for _, f := range v.Findings[:min(len(v.Findings), topFindings)] {
		addHeadline(s, &f)
	}
	s.Table(membersTable(v))

	blocked := render.NewTable("BLOCKED BY", "FOR#", "WAITING#", "OWNER", "KEY")
	for _, k := range v.Blocked {
		blocked.Add(k.By, render.Millis(k.ForMS), k.Parked, k.Node, k.Name)
	}
	hot := render.NewTable("REQ/S#", "SHARE#", "OWNER", "HOT KEY")
	for _, k := range v.HotKeys {
		hot.Add(int64(k.PerSecond), shareText(k.Share, 1), k.Node, k.Name)
	}
	s.Table(hot)
	s.Table(blocked)
	if v.MoreBlocked > 0 {
		s.Line(render.Plain, fmt.Sprintf("Blocked keys that are not shown: %d.", v.MoreBlocked))
	}
	s.Table(kindsTable(v.Kinds))
	s.Table(storesTable(v.Stores))
	for _, c := range v.Connectors {
		s.Line(render.Plain, c.Verdict)
	}
	for _, note := range flags.Notes(v) {
		s.Paragraph(render.Plain, "", note)
	}
	changes := render.NewTable("MISSES#", "CAUSED BY CHANGES OF")
	for _, c := range v.Changes {
		changes.Add(c.Misses, c.Source)
	}
	s.Table(changes)
	s.Table(loadsTable(v.Loads))
	memory := render.NewTable("MEMORY#", "SHARE#", "PREFIX")
	for _, p := range v.Prefixes {
		memory.Add(render.Size(p.Bytes), shareText(p.Share, 1), prefixText(p.Prefix))
	}
	s.Table(memory)
}

func prefixText(prefix api.Name) string {
	if prefix == (api.Name{}) {
		return "(other keys)"
	}
	return prefix.String()
}

func kindsTable(kinds []api.Kind) *render.Table {
	t := render.NewTable("READS#", "HITS#", "LOAD#", "SAVED#", "WHY IT MISSES", "KIND OR STATEMENT")
	for _, k := range kinds[:min(len(kinds), topKinds)] {
		cause, source := diagnosis.MainCause(&k)
		t.Add(k.Reads, shareText(float64(k.Hits), float64(k.Reads)), microsText(k.LoadUS/max(1, k.Loads)), savedText(k.Savings),
			cmp.Or(source, cause, "-"), strings.TrimSpace(k.Prefix+" "+k.Statement))
	}
	if len(kinds) > topKinds {
		t.Add("", "", "", "", "", fmt.Sprintf("(%d more with -o json)", len(kinds)-topKinds))
	}
	return t
}

func storesTable(stores []api.Kind) *render.Table {
	t := render.NewTable("FOUND#", "ABSENT#", "WRITES#", "FAILED#", "STORE, COUNTER OR LOCK")
	for _, k := range stores[:min(len(stores), topKinds)] {
		t.Add(k.Store.Found, k.Store.Absent, k.Store.Writes, k.Store.Failed, k.Prefix)
	}
	return t
}

func savedText(s api.Savings) string {
	if s.NetUS() < 0 {
		return "-" + microsText(-s.NetUS())
	}
	return microsText(s.NetUS())
}

func loadsTable(loads []api.Loads) *render.Table {
	t := render.NewTable("LOADS#", "STORED#", "TIME#", "PREFIX")
	for _, l := range loads {
		t.Add(l.Granted, shareText(float64(l.Filled), float64(l.Granted)), microsText(l.TookUS/max(1, l.Ended)), prefixText(l.Prefix))
	}
	return t
}

func membersTable(v *api.Overview) *render.Table {
	t := render.NewTable("NODE", "STATE", "SHARDS#", "REQ/S#", "HITS#", "P99#", "RTT#", "MEMORY#", "CONNS#", "UP#")
	for _, m := range v.Nodes {
		if m.State == api.StateOK && slices.ContainsFunc(v.Findings, func(f api.Finding) bool { return slices.Contains(f.Nodes, m.ID) }) {
			m.State = "problem"
		}
		if m.Report == nil {
			t.Add(m.ID, m.State, m.Shards)
			continue
		}
		a, s := &m.Report.Recent, &m.Report.Status
		t.Add(m.ID, m.State, m.Shards, int64(a.Requests), hitText(a, copyHitsOf(v, a)), microsText(a.P99US), microsText(m.RoundTripUS),
			shareText(float64(s.Memory.UsedBytes), float64(s.Memory.LimitBytes)), s.Connections.Current, render.Millis(s.UptimeMS))
	}
	return t
}

func shareText(part, whole float64) string {
	if whole == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f%%", 100*part/whole)
}

func microsText(us int64) string {
	switch {
	case us == 0:
		return "-"
	case us < 1000:
		return fmt.Sprintf("%dµs", us)
	case us < 1000_000:
		return fmt.Sprintf("%.1fms", float64(us)/1000)
	}
	return render.Millis(us / 1000)
}

func hitText(a *api.Activity, copyHits float64) string {
	return shareText(a.Hits+copyHits, a.Hits+copyHits+a.Misses)
}

// copyHitsOf estimates one node's part of the hits on copies by its part of the reads.
func copyHitsOf(v *api.Overview, node *api.Activity) float64 {
	return v.Recent.CopyHits * (node.Hits + node.Misses) / max(v.Recent.Hits+v.Recent.Misses, 0.01)
}
