package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	maxClockMS          = 1000
	minFreeBytes        = 16 << 20
	certificateWarning  = 14 * 24 * time.Hour
	certificateCritical = 2 * 24 * time.Hour
)

// ClockOffset returns how far a clock is ahead at least, if it showed a time between sent and received.
func ClockOffset(shown, sent, received time.Time) time.Duration {
	return max(0, shown.Sub(received)) + min(0, shown.Sub(sent))
}

// clock compares with the median, because the clock of the requested node may be the wrong one.
func clock(o *api.Overview, m *api.Member) findings {
	members := reporting(o)
	slices.SortStableFunc(members, func(a, b *api.Member) int { return cmp.Compare(a.ClockMS, b.ClockMS) })
	median := members[len(members)/2]
	return wrongClock(m.ID, median.ID, m.ClockMS-median.ClockMS)
}

func wrongClock(node, reference string, aheadMS int64) findings {
	if max(aheadMS, -aheadMS) < maxClockMS {
		return nil
	}
	way := "ahead of"
	if aheadMS < 0 {
		way = "behind"
	}
	return findings{{
		Nodes:   []string{node},
		Problem: fmt.Sprintf("The clock of %s is %s %s that of %s", node, millis(aheadMS), way, reference),
		Detail:  "Absolute expiry times and certificates take effect at the wrong moment. Leases and intents do not depend on it.",
		Cure:    "Switch on time synchronisation on both machines.",
		Command: "timedatectl set-ntp true",
	}}
}

func dataDisk(_ *api.Overview, m *api.Member) findings {
	if m.Report.Status.DiskError == "" {
		return append(slowDisk(m), lowSpace(m)...)
	}
	return findings{{
		Severity: api.Critical,
		Problem:  m.ID + " cannot write to its data directory",
		Detail:   m.Report.Status.DiskError + ".",
		Cure:     "Free space on that disk, or repair it; the node recovers by itself. Remove nothing from the directory.",
		Command:  "df -h DATA-DIR",
	}}
}

func vanishedDirectory(o *api.Overview, m *api.Member) findings {
	if !m.Report.Status.DataDirVanished {
		return nil
	}
	command := "leasectl nodes"
	if mayDrain(o, m) {
		command = "leasectl drain " + quote(m.ID)
	}
	return findings{{
		Severity: api.Critical,
		Problem:  "The data directory of " + m.ID + " has vanished",
		Detail:   "The node serves on, but after a restart it would have lost its identity, its votes and its notes of open writes.",
		Cure:     "Find what has removed the files. Then replace the node while it runs: let a new one join, drain this one, and forget it.",
		Command:  command,
	}}
}

func crashLoop(_ *api.Overview, m *api.Member) findings {
	if m.Report.Status.Crashes == 0 {
		return nil
	}
	return findings{{
		Problem: fmt.Sprintf("%s keeps crashing: %d times in a row", m.ID, m.Report.Status.Crashes),
		Detail:  "A crash drops the node's values, except the durable ones. So after each one it leaves its shards to healthy nodes for up to 16 minutes.",
		Cure:    "Read its log, and compare its memory limit with --memory. After the fix, a clean restart gives it shards at once.",
		Command: "journalctl -u leasecached",
	}}
}

func slowDisk(m *api.Member) findings {
	took := m.Report.Status.SlowWriteMS
	if took == 0 {
		return nil
	}
	return findings{{
		Problem: fmt.Sprintf("The data disk of %s is slow: a write takes %s", m.ID, millis(took)),
		Detail:  "While other nodes have quick disks, it does not lead and gets no further shards. If its renewals come too late, it serves nothing.",
		Cure:    "Keep other writers off that disk, or use a faster one. If all disks are slow, raise the session's TTL with `leasectl set`.",
		Command: "iostat -x 1",
	}}
}

// lowSpace warns before writes fail: the log has space in reserve, so a node runs on for a while on a full disk.
func lowSpace(m *api.Member) findings {
	free := m.Report.Host.DataFreeBytes
	if free == nil {
		return nil
	}
	if d := m.Report.Status.Durable; d != nil && d.UsedBytes > 0 && *free < minFreeBytes+d.UsedBytes {
		return findings{{
			Problem: fmt.Sprintf("The data disk of %s has only %s free, for %s of durable values", m.ID, mebibytes(*free), mebibytes(d.UsedBytes)),
			Detail:  "Their journal needs free space to replace its files. When the disk is full, changes of durable keys are refused.",
			Cure:    "Free or enlarge that disk. Remove nothing from the data directory.",
			Command: "df -h DATA-DIR",
		}}
	}
	if *free >= minFreeBytes {
		return nil
	}
	return findings{{
		Problem: fmt.Sprintf("The data disk of %s has only %s free", m.ID, mebibytes(*free)),
		Detail:  "On a full disk the node cannot save its values at a stop, and its log cannot grow.",
		Cure:    "Free space on that disk. Remove nothing from the data directory.",
		Command: "df -h DATA-DIR",
	}}
}

func diskTier(_ *api.Overview, m *api.Member) findings {
	d := m.Report.Status.Disk
	if d == nil || d.On {
		return nil
	}
	f := api.Finding{
		Problem: "The disk tier of " + m.ID + " is off",
		Detail:  "An operator has switched it off. Evicted values are lost.",
		Cure:    "Switch it on, or start the node without --disk.",
		Command: onNode(m, "disk resize SIZE"),
	}
	if d.Fault != "" {
		f.Detail, f.Cure = "Evicted values have been lost since this fault: "+d.Fault+".", "Free or repair the disk, then switch the tier on."
	}
	if d.LimitBytes > 0 {
		f.Command = onNode(m, "disk resize "+mebibytes(d.LimitBytes))
	}
	return findings{f}
}

// certificates reports the certificates that expire soon. It makes one finding for each, however many nodes share it.
func certificates(o *api.Overview) (all findings) {
	for _, m := range reporting(o) {
		for _, c := range m.Report.Certificates {
			same := func(d api.Certificate) bool { return d.Subject == c.Subject && d.NotAfter.Equal(c.NotAfter) }
			nodes := nodesWith(o, func(r *api.Report) bool { return slices.ContainsFunc(r.Certificates, same) })
			if left := c.NotAfter.Sub(m.Report.Time); left < certificateWarning && nodes[0] == m.ID {
				all = append(all, expiring(c, nodes, left))
			}
		}
	}
	return append(all, clientCertificates(o)...)
}

func clientCertificates(o *api.Overview) (all findings) {
	var seen []api.Certificate
	for _, m := range reporting(o) {
		seen = append(seen, m.Report.ClientCertificates...)
	}
	slices.SortStableFunc(seen, func(a, b api.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	named := make(map[string]bool)
	for _, c := range seen {
		if left := c.NotAfter.Sub(reporting(o)[0].Report.Time); left < certificateWarning && !named[c.Subject] {
			named[c.Subject] = true
			f := expiring(c, nil, left)
			f.Problem = fmt.Sprintf("The client certificate of the user %s %s", c.Subject, expiry(left))
			f.Detail = fmt.Sprintf("It expires at %s UTC. After that, this client cannot open new connections.", c.NotAfter.UTC().Format(time.DateTime))
			f.Cure, f.Command = "Renew it, and give it to all instances of that client.", f.Command+" "+quote(c.Subject)
			all = append(all, f)
		}
	}
	return all
}

func expiry(left time.Duration) string {
	if left < 0 {
		return "expired " + span(left) + " ago"
	}
	return "expires in " + span(left)
}

func expiring(c api.Certificate, nodes []string, left time.Duration) api.Finding {
	when := expiry(left)
	f := api.Finding{
		Nodes:   nodes,
		Problem: fmt.Sprintf("The certificate of %s %s", list(nodes), when),
		Detail:  fmt.Sprintf("%q expires at %s UTC. After that, new connections of clients and nodes fail.", c.Subject, c.NotAfter.UTC().Format(time.DateTime)),
		Cure:    "Renew it, and replace tls.crt on each of these nodes. They load it without a restart.",
		Command: "leasectl ca renew CA-DIR",
	}
	if c.Authority {
		f.Problem = "The certificate of the authority " + when
		f.Cure = "Make a new authority. Add it to ca.crt everywhere, replace all certificates, then remove the old one."
		f.Command = "leasectl ca init NEW-DIR --node NAME=HOST"
	}
	if left < certificateCritical {
		f.Severity = api.Critical
	}
	return f
}
