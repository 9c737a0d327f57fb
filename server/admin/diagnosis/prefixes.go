package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/server/admin/api"
)

const maxPrefixes = 6 // in an overview

// LargestPrefixes adds up the entries of each prefix. It returns the largest few with their shares, and then one for the rest.
func LargestPrefixes(all []api.PrefixMemory, limit int) []api.PrefixMemory {
	sums, total := make(map[api.Name]int64), int64(0)
	for _, p := range all {
		sums[p.Prefix] += p.Bytes
		total += p.Bytes
	}
	delete(sums, api.Name{})
	names := slices.SortedFunc(maps.Keys(sums), func(a, b api.Name) int { return cmp.Or(cmp.Compare(sums[b], sums[a]), cmp.Compare(a.Key, b.Key)) })
	largest, rest := []api.PrefixMemory{}, total
	for _, name := range append(names[:min(len(names), limit)], api.Name{}) {
		size, named := sums[name]
		if !named {
			size = rest
		}
		rest -= size
		if size > 0 {
			largest = append(largest, api.PrefixMemory{Prefix: name, Bytes: size, Share: float64(size) / float64(total)})
		}
	}
	return largest
}

// withPrefixes adds to a finding about evictions what fills the memory. More memory is not the first cure if one prefix has most of it.
func withPrefixes(o *api.Overview, f api.Finding) api.Finding {
	var shares []string
	for _, p := range o.Prefixes {
		if p.Prefix != (api.Name{}) && len(shares) < 3 {
			shares = append(shares, fmt.Sprintf("%s has %s", p.Prefix, percent(p.Share)))
		}
	}
	if len(shares) == 0 {
		return f
	}
	f.Detail += " Memory by prefix: " + strings.Join(shares, ", ") + "."
	if top := o.Prefixes[0]; top.Share > 0.5 && top.Prefix.Key != "" {
		f.Cure = fmt.Sprintf("Keys that begin with %s displace all others. Let their application store less, or give it shorter TTLs or its own cluster. "+
			"If it needs them all, add a node or a disk tier, or restart one node at a time as `%s`.", top.Prefix, f.Command)
		f.Command = onKey("keys", top.Prefix)
	}
	return f
}
