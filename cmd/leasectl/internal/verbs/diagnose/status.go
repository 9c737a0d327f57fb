package diagnose

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Status returns the command status.
func Status(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show an overview of one node: readiness, memory, requests, leases and intents",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return cli.Get(c, o, api.PathStatus, nil, statusText)
		},
	}
}

func statusText(w io.Writer, s *api.Status) error {
	ready := "yes"
	if !s.Ready {
		ready = "NO: " + s.NotReady
	}
	intents := fmt.Sprintf("%d fenced, %d bounded live; %d begun, %d committed, %d aborted, %d expired, %d refused",
		s.Intents.LiveFenced, s.Intents.LiveBounded, s.Intents.Begun, s.Intents.Committed, s.Intents.Aborted, s.Intents.RanOut, s.Intents.Refused)
	if s.NoIntents != "" {
		intents = "refused: " + s.NoIntents
	}
	conns := fmt.Sprintf("%d now, %d in all", s.Connections.Current, s.Connections.Total)
	if s.Connections.Max > 0 {
		conns += fmt.Sprintf(", %d refused over the limit of %d", s.Connections.Refused, s.Connections.Max)
	}
	used := ""
	if s.Memory.LimitBytes > 0 {
		used = fmt.Sprintf(" (%.0f %%)", 100*float64(s.Memory.UsedBytes)/float64(s.Memory.LimitBytes))
	}
	var pairs []string
	if s.DiskError != "" {
		pairs = []string{"disk", "FAILING: " + s.DiskError}
	}
	pairs = append(pairs,
		"node", fmt.Sprintf("%s, leasecached %s, up %s", s.Node, s.Version, render.Millis(s.UptimeMS)),
		"cluster", s.Cluster+leaderText(s),
		"ready", ready,
		"ports", fmt.Sprintf("clients %s, admin %s", s.Listen, s.Admin),
		"connections", conns,
		"memory", fmt.Sprintf("%s of %s%s, %d items, %d evicted, %d expired", render.Size(s.Memory.UsedBytes), render.Size(s.Memory.LimitBytes), used, s.Memory.Items, s.Memory.Evictions, s.Memory.Expired),
	)
	if s.Disk != nil {
		pairs = append(pairs, "disk tier", render.Disk(s.Disk))
	}
	for _, f := range s.Followed {
		pairs = append(pairs, "followed", fmt.Sprintf("%s; %d reads of this node had no proof", followedText(&f), s.Reads.Unproven))
	}
	return render.Facts(w, append(pairs,
		"reads", fmt.Sprintf("%d hits%s, %d misses, %d stale, %d quarantined, %d in doubt", s.Reads.Hits, hitRate(s.Reads), s.Reads.Misses, s.Reads.Stale, s.Reads.Quarantined, s.Reads.InDoubt),
		"leases", fmt.Sprintf("%d live, %d readers parked; %d granted, %d filled, %d dropped for lack of memory, refused: %s", s.Leases.Live, s.Leases.Parked, s.Leases.Granted, s.Leases.Filled, s.Leases.Dropped, reasons(s.Leases.Refused)),
		"intents", intents,
		"doubts", fmt.Sprintf("%d keys, %d shards; %d cleared", s.Doubts.Keys, s.Doubts.Shards, s.Doubts.Cleared),
		"shards", fmt.Sprintf("%d: %d open, %d in doubt, %d closed", s.Shards.Total, s.Shards.Open, s.Shards.Doubt, s.Shards.Closed),
		"commands", counts(s.Commands),
	)...)
}

func followedText(f *api.Followed) string {
	text := "NO PROOF for " + render.Millis(f.ProofAgeMS) + ", so these keys are read from the database: check `leasectl follow run`"
	if f.Proven {
		text = fmt.Sprintf("the proof is %s old, bound %s, lag %s", render.Millis(f.ProofAgeMS), render.Millis(f.BoundMS), render.Millis(f.LagMS))
	}
	if f.Followers > 0 {
		text += fmt.Sprint(", followers alive: ", f.Followers)
	}
	return fmt.Sprintf("%s (%s)", render.Quote(strings.Join(f.Prefixes, ",")), text)
}

// leaderText names the leader and the remaining time of this node's session; it is empty for a node without a cluster.
func leaderText(s *api.Status) string {
	switch {
	case s.DiskError != "": // a single node is its own leader and keeps serving
	case s.NoLeader != "":
		return fmt.Sprintf(", NO LEADER: %s; this node's session ends in %s", s.NoLeader, render.Millis(s.SessionMS))
	case s.Leader != "":
		return fmt.Sprintf(", led by %s; this node's session has %s left and is being renewed", s.Leader, render.Millis(s.SessionMS))
	}
	return ""
}

func hitRate(r api.Reads) string {
	all := r.Hits + r.Misses + r.Stale + r.Quarantined + r.InDoubt + r.Unproven + r.RefusedSign
	if all == 0 {
		return ""
	}
	if r.CopyHits > 0 {
		return fmt.Sprintf(" and %d on copies (%.1f %%)", r.CopyHits, 100*float64(r.Hits+r.CopyHits)/float64(all+r.CopyHits))
	}
	return fmt.Sprintf(" (%.1f %%)", 100*float64(r.Hits)/float64(all))
}

// rejectReasons translates the letters of NS r<reason>.
var rejectReasons = map[string]string{
	"i": "invalidated", "s": "superseded", "q": "quarantined", "o": "owner changed", "t": "tag", "u": "unknown lease", "d": "doubt not fenced",
}

func reasons(refused map[string]int64) string {
	words := make(map[string]int64, len(refused))
	for letter, n := range refused {
		words[cmp.Or(rejectReasons[letter], letter)] += n
	}
	return counts(words)
}

// counts lists the entries that are not zero, sorted by name.
func counts(m map[string]int64) string {
	var parts []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		if m[k] != 0 {
			parts = append(parts, fmt.Sprintf("%s %d", k, m[k]))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}
