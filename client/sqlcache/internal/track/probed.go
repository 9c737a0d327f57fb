package track

import (
	"crypto/sha256"

	"github.com/leasecache/leasecache/client/internal/recent"
)

// probed implements sqldeps.Probed for one step of a search. A result is stored under the digest of all parts that the load had read before the
// probe. Those include the markers of the rows that the probe reads, so the result holds while they do. By its arguments alone it would not:
//
//	1: a recipe gets another cook. 2: the reload takes the marker of the old cook. 3: the new cook's changes are missed.
type probed struct {
	results *recent.Map[[]string]
	parts   string // empty if the load cannot be cached
}

const probedBytes = 8 << 20

func newProbeResults() *recent.Map[[]string] {
	return recent.New(probedBytes, func(values []string) (size int) {
		for _, v := range values {
			size += 16 + len(v)
		}
		return size
	})
}

func (p probed) key(probe string) string {
	sum := sha256.Sum256([]byte(p.parts + probe))
	return string(sum[:])
}

func (p probed) Get(probe string) ([]string, bool) { return p.results.Get(p.key(probe)) }

func (p probed) Put(probe string, values []string) {
	if p.parts != "" {
		p.results.Put(p.key(probe), values)
	}
}
