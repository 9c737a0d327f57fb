package admin

import (
	"strings"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// memoryByPrefix sums up a sample of the values. A prefix with less than a hundredth of the memory counts for its first word, which
// often names the application: its keys may have ids that keyPrefix does not recognize.
func memoryByPrefix(sample func(func(key []byte, bytes float64))) []api.PrefixMemory {
	sizes, total := make(map[string]float64), 0.0
	sample(func(key []byte, bytes float64) {
		sizes[string(keyPrefix(key))] += bytes
		total += bytes
	})
	var all []api.PrefixMemory
	for prefix, size := range sizes {
		if size < total/100 {
			prefix = prefix[:strings.IndexAny(prefix, ":/@_-.")+1]
		}
		all = append(all, api.PrefixMemory{Prefix: api.NameOf([]byte(prefix)), Bytes: int64(size)})
	}
	return diagnosis.LargestPrefixes(all, reportedPrefixes)
}
