package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

// topFindings leaves room for the nodes on a small terminal.
const topFindings = 4

// overview adds one view of top. It fits 80 columns, if names are short.
func (s *screen) overview(v *api.Overview) {
	a, p := &v.Recent, v.Pending
	s.line(boldStyle, fmt.Sprintf("%s  cluster %s from %s, leader %s", v.Time.Local().Format(time.TimeOnly), v.Cluster, v.Node, cmp.Or(v.Leader, "none")))
	if slices.ContainsFunc(v.Nodes, func(m api.Member) bool { return m.Report != nil }) {
		s.line(plainStyle, fmt.Sprintf("requests  %.0f/s, %.0f/s rejected; hits %s; p99 %s, of loads %s",
			a.Requests, a.Unavailable, shareText(a.Hits, a.Hits+a.Misses), microsText(a.P99US), microsText(a.LoadP99US)))
		s.line(plainStyle, fmt.Sprintf("values    %.0f/s stored, %.0f/s invalidated, %.0f/s expired, %.0f/s evicted", a.Stores, a.Invalidations, a.Expiries, a.Evictions))
		s.line(plainStyle, fmt.Sprintf("now       %d leases, %d waiting, %d intents; in doubt: %d keys, %d shards", p.Leases, p.Parked, p.Intents, p.DoubtedKeys, p.DoubtedShards))
	}
	s.line(plainStyle, "")
	verdict := problemCount(v.Findings)
	if len(v.Findings) > 0 {
		verdict += "; `leasectl doctor` says what to do"
	}
	s.line(plainStyle, verdict+".")
	for _, f := range v.Findings[:min(len(v.Findings), topFindings)] {
		s.headline(&f)
	}
	s.table(membersTable(v))

	blocked := newTable("BLOCKED BY", "FOR#", "WAITING#", "OWNER", "KEY")
	for _, k := range v.Blocked {
		blocked.add(k.By, millis(k.ForMS), k.Parked, k.Node, k.Name)
	}
	hot := newTable("REQ/S#", "SHARE#", "OWNER", "HOT KEY")
	for _, k := range v.HotKeys {
		hot.add(int64(k.PerSecond), shareText(k.Share, 1), k.Node, k.Name)
	}
	s.table(hot)
	s.table(blocked)
	s.table(loadsTable(v.Loads))
}

func loadsTable(loads []api.Loads) *table {
	t := newTable("LOADS#", "STORED#", "TIME#", "PREFIX")
	for _, l := range loads {
		prefix := "(other keys)"
		if l.Prefix != (api.Name{}) {
			prefix = l.Prefix.String()
		}
		t.add(l.Granted, shareText(float64(l.Filled), float64(l.Granted)), microsText(l.TookUS/max(1, l.Ended)), prefix)
	}
	return t
}

func membersTable(v *api.Overview) *table {
	t := newTable("NODE", "STATE", "SHARDS#", "REQ/S#", "HITS#", "P99#", "RTT#", "MEMORY#", "CONNS#", "UP#")
	for _, m := range v.Nodes {
		if m.State == api.StateOK && slices.ContainsFunc(v.Findings, func(f api.Finding) bool { return slices.Contains(f.Nodes, m.ID) }) {
			m.State = "problem"
		}
		if m.Report == nil {
			t.add(m.ID, m.State, m.Shards)
			continue
		}
		a, s := &m.Report.Recent, &m.Report.Status
		t.add(m.ID, m.State, m.Shards, int64(a.Requests), shareText(a.Hits, a.Hits+a.Misses), microsText(a.P99US), microsText(m.RoundTripUS),
			shareText(float64(s.Memory.UsedBytes), float64(s.Memory.LimitBytes)), s.Connections.Current, millis(s.UptimeMS))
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
	return millis(us / 1000)
}
