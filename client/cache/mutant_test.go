package cache

import (
	"context"
	"reflect"

	"github.com/leasecache/leasecache/client/internal/clone"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(s *settings, flags uint32, ctx context.Context, c *Cache[int, int], keys []string, known *decoding[int], lookup local.Lookup, t reflect.Type) {
	mutant.New("a missing row ignores its version and statement").In((*settings).acceptsMissing).
		Replace(flags == reserved.FlagMissing, flags&reserved.FlagMissing != 0).Args("-test.run=Statement|Missing")
	mutant.New("Q8: a value of an earlier loader is served").In((*settings).lacksMarkers).Never(s.marked)
	mutant.New("Q8: the markers of a part count as those of the value").In((*settings).setFingerprints).Never(s.marked)
	mutant.New("V14: a remembered value counts for any bytes").In((*decodings[int]).decode).Always(known.digest == lookup.Digest)
	mutant.New("V14: a program's decoder runs only once").In((*Cache[int, int]).setDecodings).Always(clone.DecodesAlike(t))
	mutant.New("V11: a write function fills a side key").In((*reading[int, int]).readKeys).Never(scope.Of(ctx).IsInWrite())
	mutant.New("V11: a write function makes a whole from a side value").In((*reading[int, int]).takeResults).Never(scope.Of(ctx).IsInWrite())
	mutant.New("V12: a side value has no anchor").In((*Cache[int, int]).load).Skip(func() { deps.RecorderOf(ctx).ReadAnchors(ctx, keys) })
	mutant.New("V10: the anchor is read after the query").In((*Cache[int, int]).load).
		Skip(func() { deps.RecorderOf(ctx).ReadAnchors(ctx, keys) }).
		After(c.withTenant, func() {
			if _, isSide := reserved.MainKey(keys[0]); isSide {
				deps.RecorderOf(ctx).ReadAnchors(ctx, keys)
			}
		})
}
