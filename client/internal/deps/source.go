package deps

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/internal/parts"
)

// Kind is what a client has learned about the parts of one kind of values.
type Kind struct {
	Name string

	checker    *Checker
	hasParts   atomic.Bool
	hasQueries atomic.Bool
	formats    formats

	hasRefusedOne atomic.Bool // see refusesFirst
	hasDeadlines  atomic.Bool // see HasDeadlines
}

// NewKind returns a kind of which nothing is known yet.
func (c *Checker) NewKind(name string) *Kind { return &Kind{Name: name, checker: c} }

// HasQueries reports whether a loader of the kind has run cached queries.
func (k *Kind) HasQueries() bool { return k.hasQueries.Load() }

// HasDeadlines reports whether a loader of the kind has called [Recorder.ExpireAt]. Refreshing such a
// value early is useless, because the new value would expire at the same time.
func (k *Kind) HasDeadlines() bool { return k.hasDeadlines.Load() }

// Source is one loader of a Kind.
type Source struct {
	*Kind
	Version uint16 // of its values. A value with a higher version is never replaced at once
	Batches bool   // the loader takes many keys at once

	database atomic.Value // the Database of its last load with cached queries
	sessions sync.Map     // those that its values have had; see AddSession

	statements ranStatements
}

// Recording returns a loader that calls load, and adds to each value the parts that load has read. checked has the
// parts that the reader has just found in the cache, and may be nil.
func (s *Source) Recording(load base.Loader, checked parts.List) base.Loader {
	return recording{source: s, load: load, checked: checked}.run
}

type recording struct {
	source  *Source
	load    base.Loader
	checked parts.List
}

// smallBatch is the size of a batch with many parts. Each row has the parts of all rows, so the space grows with the
// square of the size.
const smallBatch = 64

func (l recording) run(ctx context.Context, keys []string) ([]base.Result, error) {
	if len(keys) > 1 && !l.source.Batches {
		return l.runInChunks(ctx, keys, 1)
	}
	r := newRecorder(l, RecorderOf(ctx), keys)
	results, err := l.load(context.WithValue(ctx, recorderKey{}, r), keys)
	if results == nil {
		return nil, err
	}
	if len(keys) > smallBatch && r.Count() > 2*smallBatch {
		return l.runInChunks(ctx, keys, smallBatch)
	}
	r.awaitMarkers(ctx)
	for i, key := range keys {
		r.complete(key, &results[i])
		err = cmp.Or(err, results[i].Err)
	}
	return results, err
}

func (l recording) runInChunks(ctx context.Context, keys []string, size int) (all []base.Result, firstErr error) {
	for chunk := range slices.Chunk(keys, size) {
		results, err := l.run(ctx, chunk)
		ended := base.ContextErr(ctx)
		if results == nil || ended != nil {
			return nil, cmp.Or(err, ended)
		}
		all = append(all, results...)
		firstErr = cmp.Or(firstErr, err)
	}
	return all, firstErr
}
