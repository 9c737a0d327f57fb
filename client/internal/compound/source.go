package compound

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/leasecache/leasecache/internal/parts"
)

// Kind is what a client has learned about one kind of values.
type Kind struct {
	Name    string
	Checker *Checker

	hasParts, hasQueries atomic.Bool
	payoff
	Costs
}

// NewKind returns a kind of which about coldLoads keys may be loaded without any hit, before only keys that repeat are cached.
func (c *Checker) NewKind(name string, coldLoads int64, account *Account) *Kind {
	k := &Kind{Name: name, Checker: c}
	k.coldLoads, k.account = coldLoads, account
	return k
}

// Source is one loader of a Kind.
type Source struct {
	*Kind
	Version     uint16 // of its values. A value with a higher version stays for the release that has stored it
	Batches     bool   // the loader takes many keys at once
	IgnoreParts bool

	database atomic.Value // the Database of its last load with cached queries
}

// Load is one call of a loader for some keys.
type Load struct {
	Source *Source
	Loader Loader
	// Direct means that the result is not worth caching, so the loader should skip all that only serves the cache.
	Direct bool
	// Comparing means that the result is only compared with a hit, so its costs do not count.
	Comparing bool
	// Checked has the parts that the reader has just found in the cache.
	Checked parts.List
}

// smallBatch is the size of a batch with many parts. Each row has the parts of all rows, which takes space by the square of the size.
const smallBatch = 64

// Run calls the loader, and adds the parts that it has read to its values.
func (l Load) Run(ctx context.Context, keys []string) ([]Result, error) {
	if len(keys) > 1 && !l.Source.Batches {
		return l.runInChunks(ctx, keys, 1)
	}
	if l.Source.IgnoreParts {
		return l.Loader(context.WithValue(ctx, recorderKey{}, nil), keys)
	}
	r := newRecorder(l, RecorderOf(ctx), keys)
	results, err := l.Loader(context.WithValue(ctx, recorderKey{}, r), keys)
	switch {
	case results == nil:
		return nil, err
	case len(keys) > smallBatch && r.Count() > 2*smallBatch:
		return l.runInChunks(ctx, keys, smallBatch)
	}
	for i, key := range keys {
		r.complete(key, &results[i])
		err = cmp.Or(err, results[i].Err)
	}
	if err == nil && !l.Comparing {
		r.noteCosts(len(keys))
	}
	return results, err
}

func (l Load) runInChunks(ctx context.Context, keys []string, size int) (all []Result, first error) {
	for some := range slices.Chunk(keys, size) {
		results, err := l.Run(ctx, some)
		if results == nil || ctx.Err() != nil {
			return nil, cmp.Or(err, ctx.Err())
		}
		all, first = append(all, results...), cmp.Or(first, err)
	}
	return all, first
}
