package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	minFiles    = 4096
	nearlyFull  = 0.9
	minRejected = 0.001 // share of the requests

	// A full cache always evicts. It is too small if that replaces all its items within minutes.
	minTurnoverSeconds = 300
	minEvictions       = 5 // a second
)

const moreFiles = "ulimit -n 65536"

func files(_ *api.Overview, m *api.Member) findings {
	limit, conns := m.Report.Host.Files, m.Report.Status.Connections
	if limit == 0 || limit >= max(minFiles, conns.Max) {
		return nil
	}
	return findings{{
		Problem: fmt.Sprintf("%s may open only %d files", m.ID, limit),
		Detail:  fmt.Sprintf("That limits it to %d clients, whatever --max-connections says. It has %d.", min(limit, conns.Max), conns.Current),
		Cure:    "Restart it with a higher limit: LimitNOFILE in its systemd unit, or in the shell that starts it:",
		Command: moreFiles,
	}}
}

func connections(o *api.Overview, m *api.Member) findings {
	c := m.Report.Status.Connections
	refused := peak(m.Report, func(a api.Activity) float64 { return a.RefusedConns })
	full := c.Max > 0 && float64(c.Current) >= nearlyFull*float64(c.Max)
	if !full && refused == 0 {
		return nil
	}
	f := api.Finding{
		Problem: m.ID + " is near its limit of connections",
		Detail:  fmt.Sprintf("%d of %d are open.", c.Current, c.Max),
		Cure:    "Restart a client that leaks connections; `ss -tnp` on its machine names the process. Or restart the node with --idle-timeout, or a higher limit.",
		Command: fmt.Sprintf("leasecached --max-connections %d OTHER-FLAGS", max(2*c.Max, 10000)),
	}
	if h := m.Report.BusiestHost; h.Open > 0 {
		f.Detail += fmt.Sprintf(" %d come from %s, and %d of those are idle.", h.Open, h.Address, h.Idle)
	}
	if refused > 0 {
		f.Problem = m.ID + " has refused connections over its limit"
		f.Detail += fmt.Sprintf(" In the last minute it refused up to %.0f in %s.", refused, span(Step))
	}
	if files(o, m) != nil {
		f.Command = moreFiles + " && " + f.Command
	}
	if !full {
		f.Detail += " That was a burst, or one client has reached --max-connections-per-address."
	}
	if m.Report.Recent.RefusedConns > 0 {
		f.Severity = api.Critical
	}
	return findings{f}
}

func overload(_ *api.Overview, m *api.Member) findings {
	rejected := m.Report.Recent.Shed
	if rejected < 1 {
		return nil
	}
	return findings{{
		Severity: api.Critical,
		Problem:  m.ID + " is overloaded",
		Detail:   fmt.Sprintf("It rejects %.0f of %.0f requests a second, so that the rest stay fast.", rejected, m.Report.Recent.Requests),
		Cure:     "Add a node, or give this one more CPUs and --threads. First check whether a few hot keys cause the load.",
		Command:  "leasectl hotkeys",
	}}
}

// unavailable keeps a cluster that rejects requests from looking healthy, if no other check knows why.
func unavailable(o *api.Overview) findings {
	if slices.ContainsFunc(reporting(o), lacksDurableRoom) {
		return nil
	}
	unexplained := o.Recent.Unavailable - o.Recent.RefusedIntents
	if unexplained < max(1, minRejected*o.Recent.Requests) || found(o, "quorum", "data-disk", "node", "partition", "slow-node", "overload") {
		return nil
	}
	m := slices.MaxFunc(reporting(o), func(a, b *api.Member) int {
		return cmp.Compare(a.Report.Recent.Unavailable, b.Report.Recent.Unavailable)
	})
	f := api.Finding{
		Problem: fmt.Sprintf("%.0f requests a second are rejected as unavailable, most by %s", o.Recent.Unavailable, m.ID),
		Detail:  "Plain reads among them are answered as misses. That is normal for some seconds after a node has stopped or returned.",
		Cure:    "If it persists, the clients' errors and the metric `leasecache_unavailable_total` show the reason.",
		Command: onNode(m, "status"),
	}
	if why := m.Report.Status.NoIntents; why != "" {
		f.Detail = "It accepts no write intents: " + why + "."
	}
	return findings{f}
}

func withMemory(bytes int64) string {
	return "leasecached --memory " + mebibytes(bytes) + " OTHER-FLAGS"
}

func memory(_ *api.Overview, m *api.Member) findings {
	wanted, available := m.Report.MemoryBytes, m.Report.Host.MemoryBytes
	switch {
	case available > 0 && wanted+wanted/8 > available: // connections take up to an eighth more
		return findings{{
			Problem: m.ID + " may use more memory than its machine or container has",
			Detail:  fmt.Sprintf("--memory is %s of %s. When the cache is full, the system may kill the process.", mebibytes(wanted), mebibytes(available)),
			Cure:    "Restart it with three quarters of the available memory.",
			Command: withMemory(available / 4 * 3),
		}}
	case m.Report.MemoryBytes < m.MemoryBytes && m.Report.Recent.Evictions > 0:
		return findings{{
			Problem: fmt.Sprintf("A client has lowered the memory of %s from %s to %s", m.ID, mebibytes(m.MemoryBytes), mebibytes(wanted)),
			Detail:  "The node evicts values, as it still owns shards for its full --memory.",
			Cure:    "Restart it, or raise the limit again on its client port, " + m.Clients + ".",
			Command: fmt.Sprintf(`printf 'cache_memlimit %d\r\nquit\r\n' | nc HOST PORT`, m.MemoryBytes>>20),
		}}
	case m.Report.Recent.OutOfMemory >= 1:
		return findings{{
			Problem: m.ID + " has no memory left for leases or connections",
			Detail:  fmt.Sprintf("It drops %.0f of them a second.", m.Report.Recent.OutOfMemory),
			Cure:    "Look for clients that take leases and do not fill, or do not read their replies. Or restart it with more memory.",
			Command: withMemory(2 * wanted),
		}}
	}
	return nil
}

func evictions(o *api.Overview) findings {
	var nodes []string
	var rate, items float64
	var limit int64
	for _, m := range reporting(o) {
		evicted, s := m.Report.Recent.Evictions, &m.Report.Status
		toDisk := s.Disk != nil && s.Disk.On
		if !toDisk && s.Memory.Items > 0 && evicted >= minEvictions && evicted*minTurnoverSeconds > float64(s.Memory.Items) {
			nodes, rate, items, limit = append(nodes, m.ID), rate+evicted, items+float64(s.Memory.Items), max(limit, s.Memory.LimitBytes)
		}
	}
	if nodes == nil {
		return nil
	}
	return findings{withPrefixes(o, api.Finding{
		Nodes:   nodes,
		Problem: "Memory is too small on " + list(nodes) + ": values are evicted soon after they are stored",
		Detail:  fmt.Sprintf("%.0f evictions a second replace all %.0f items in %s. A node has up to %s for values.", rate, items, millis(int64(1000*items/rate)), mebibytes(limit)),
		Cure:    moreMemory,
		Command: doubleMemory(o),
	})}
}

const moreMemory = "Unless a client floods the cache with new keys, add a node or a disk tier, or restart one node at a time with more memory."

func doubleMemory(o *api.Overview) string {
	var largest int64
	for _, m := range reporting(o) {
		largest = max(largest, m.Report.MemoryBytes)
	}
	return withMemory(2 * largest)
}
