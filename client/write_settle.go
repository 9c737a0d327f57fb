package client

import (
	"context"
	"slices"

	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/protocol"
)

// writeOutcome is what is known of a write when its intents end.
type writeOutcome int

const (
	notCalled  writeOutcome = iota // the write function did not run
	committed                      // the database has acknowledged the commit
	rolledBack                     // the write function reports a rollback, but may have written outside its transaction
	undone                         // the same, and the caller has promised that the write is atomic
)

// mayHaveWritten reports whether the cached values must be dropped. If a rollback kept them:
//
//	1 W writes v1 through the pool, by mistake, and not through its transaction. 2 W fails, and the empty
//	transaction is rolled back. 3 R gets v0.
func (o writeOutcome) mayHaveWritten() bool { return o == committed || o == rolledBack }

// ends returns the requests that end intents after this outcome. If the write is undone, the value from before
// the intent is still right, and the server restores it if nothing else has happened to the key.
func (o writeOutcome) ends(list []Intent) []*protocol.Request {
	if o == committed {
		return ends(protocol.VerbLC, list)
	}
	reqs := ends(protocol.VerbLA, list)
	for _, r := range reqs {
		r.Restore = o == undone
	}
	return reqs
}

// settle ends the intents, and invalidates the keys that had none if they may have been written.
// It is not cancelled with the caller's context, because an open intent slows all readers down.
// It takes at most Options.SettleTimeout.
func (w *writePath) settle(ctx context.Context, o writeOutcome, in Intents) {
	ctx, cancel := w.settleContext(ctx)
	defer cancel()
	var stale []string
	var open openIntents
	withoutCache := in.missed.ends(o)
	reqs := slices.Concat(o.ends(in.list), withoutCache, in.dropAnnounced(o))
	if o == committed {
		in.attempt.spareDurable(reqs[:len(in.list)])
	}
	for i, err := range w.settleAll(ctx, reqs) {
		switch key := string(reqs[i].Key); {
		case err == nil:
		case i < len(in.list):
			open.add(key, err)
		case o.mayHaveWritten():
			if i < len(in.list)+len(withoutCache) {
				stale = append(stale, key)
			}
			w.invalidateLater(rowKey(key), pendingEntry{nonce: string(reqs[i].Nonce)})
		}
	}
	if open.count > 0 {
		w.stats.unsettled.Add(open.count)
		w.o.Logger.Warn("leasecache: cannot end an intent; its key is read from the database until the fence is raised",
			"keys", open.count, "key", open.example, "committed", o == committed, "error", open.err)
	}
	switch {
	case in.missed == nil:
	case o == committed:
		w.reportWithout(in.missed, stale)
	case o == rolledBack: // the invalidation is only a precaution, so this must not raise an alert
		in.missed.report.Stale = stale
	case o == notCalled:
		*in.missed.report = WithoutCache{}
	}
}

// openIntents counts the intents that an update could not end, so that it logs one line.
type openIntents struct {
	count   uint64
	example string
	err     error
}

func (o *openIntents) add(name string, err error) {
	o.count++
	if o.count == 1 {
		o.example, o.err = warning.WithoutID(name), err
	}
}
