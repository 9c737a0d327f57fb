package follow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	beatEvery = 200 * time.Millisecond
	// After restAfter heartbeats without any other commit, they come only every restEvery.
	restAfter, restEvery = 10, 500 * time.Millisecond
	// maxLag ends a session that is so far behind, because it may keep the database's log.
	maxLag = 5 * time.Minute
)

// Beat is a heartbeat: a message that the follower commits. When it arrives, so have all commits that were visible before it.
type Beat struct {
	api.Proof
	began           time.Time // before it read the catalog
	Catalog, Schema string    // the versions that it found
	Number          int       // counts the values of Schema in this session
	Meanings        []string  // of the catalogs whose cached queries are still valid, the present one last
	State           string    // see QueryStream.CatalogState
	Quiet           bool      // nobody else has committed since the last heartbeat
	newSchema       bool
	sent            time.Time
	flushes         batch     // due when it arrives
	copiesEnd       time.Time // of the keys that were invalidated before it
}

// Flush adds prefixes that are flushed when the heartbeat arrives.
func (b *Beat) Flush(reason string, prefixes []string) { b.flushes.flush(reason, prefixes) }

// Invalidate does the same for a key.
func (b *Beat) Invalidate(key string) { b.flushes.keys = append(b.flushes.keys, key) }

// beats are the heartbeats of a session.
type beats struct {
	underWay  sync.Map             // of *Beat, by nonce
	announced atomic.Pointer[Beat] // the newest for which announce has run

	mu      sync.Mutex
	last    *Beat    // see applied
	waiting []*Beat  // acknowledged after last, in order
	foreign []string // the last ones of other followers
}

// arrived adds a heartbeat to the batch of its transaction, and returns it, unless it is another follower's.
func (bs *beats) arrived(nonce string, to *batch) *Beat {
	if b, ok := bs.underWay.LoadAndDelete(nonce); ok {
		to.beat = b.(*Beat)
		to.merge(to.beat.flushes)
		return to.beat
	}
	bs.mu.Lock()
	defer bs.mu.Unlock()
	bs.foreign = append(bs.foreign[max(0, len(bs.foreign)-1000):], strings.Clone(nonce[:min(len(nonce), 64)]))
	return nil
}

// acknowledged notes that all invalidations before a heartbeat are acknowledged, but for near copies that last until copiesEnd.
func (bs *beats) acknowledged(b *Beat, copiesEnd time.Time) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	b.copiesEnd, bs.waiting = copiesEnd, append(bs.waiting, b)
}

// applied returns the newest heartbeat whose invalidations have reached every reader, or nil. It waits for the copies:
//
//	1 C has a copy. 2 The key's ld is answered early. 3 The heartbeat is proved, and `follow wait` returns. 4 C reads the old copy.
func (bs *beats) applied() *Beat {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	for len(bs.waiting) > 0 && !time.Now().Before(bs.waiting[0].copiesEnd) {
		bs.last, bs.waiting = bs.waiting[0], bs.waiting[1:]
	}
	return bs.last
}

func (bs *beats) sawForeign(nonce string) bool {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	return slices.Contains(bs.foreign, nonce)
}

func (bs *beats) anyForeign() bool {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	return len(bs.foreign) > 0
}

// heart sends the heartbeats.
type heart struct {
	*session
	connected              time.Time
	next                   *Beat            // collects its flushes
	catalog                string           // the version that the last heartbeat has found
	number                 int              // likewise
	inspections            [2]time.Duration // how long the last ones took
	agreed                 bool             // an announcement has had a version that it has found, so it has missed no revoked membership before that
	quiet                  int              // heartbeats in a row with Beat.Quiet
	refusals               int              // of proofs, in a row
	unmapped               bool             // the cluster has had no mapping in this session
	warned, warnedUnmapped loglimit.Limiter
}

func (h *heart) run(ctx context.Context) error {
	if err := h.reconnect(ctx); err != nil {
		return err
	}
	// The stream may miss the commits of older transactions, so flushing before they end would let a reader cache a stale row:
	//
	//	1 W's commit precedes the stream, and is not visible. 2 The flush. 3 R fills v0. 4 The commit becomes visible, and is never streamed.
	if err := h.stream.AwaitOlder(ctx); err != nil {
		return err
	}
	if err := h.planFirstFlush(ctx); err != nil {
		return err
	}
	for upTo := time.Now(); time.Since(upTo) < maxLag; {
		if b := h.beats.applied(); b != nil && b.sent.After(upTo) {
			upTo = b.sent
		}
		switch err := h.beat(ctx); {
		case errors.Is(err, ErrLocked): // the proof may run out, but the values stay for the next one
			h.warn("cannot send a heartbeat", err)
			upTo = time.Now()
		case err != nil:
			return err
		}
		select {
		case <-time.After(h.pause()):
		case <-h.hurry:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return fmt.Errorf("the follower is more than %v behind the database", maxLag)
}

// pause returns the time between heartbeats. With thousands of tables it is longer, so that reading the catalog takes a small share of a core.
func (h *heart) pause() time.Duration {
	usual := min(beatEvery, h.Bound/10)
	if h.quiet >= restAfter {
		usual = min(restEvery, h.Bound/10)
	}
	if !h.HasMarkers() {
		return usual
	}
	return min(max(usual, 25*slices.Min(h.inspections[:])), h.Bound/10)
}

func (h *heart) reconnect(ctx context.Context) error {
	began := time.Now()
	err := h.stream.Reconnect(ctx)
	if err == nil {
		h.connected = began
	}
	return err
}

// beat gets stamps from the nodes, then reads the catalog, and then commits the heartbeat.
//
// Only a new connection shows which server is the primary. So the bound counts from the moment of connecting, which is repeated:
//
//	1 After a failover the old primary lives. 2 W writes to the new one. 3 The follower proves from the old one.
func (h *heart) beat(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	began, proved := time.Now(), h.beats.applied()
	nodes, err := h.prove(ctx)
	if err == nil && time.Since(h.connected) > h.Bound/5 {
		// A failure is not worth a flush while a proof lasts, or while the server has no connection to spare. Invalidations go
		// on, and the proofs get shorter.
		if err = h.reconnect(ctx); err != nil && ctx.Err() == nil && (time.Since(h.connected) < h.Bound || errors.Is(err, ErrNoConnection)) {
			h.warn("cannot renew the connection to the database", err)
			err = nil
		}
	}
	if err != nil {
		return err
	}
	proof := api.Proof{Heartbeat: h.name + "." + rand.Text()[:18], BoundMS: h.Bound.Milliseconds(), SpentMS: min(time.Since(h.connected), h.Bound).Milliseconds()}
	for _, n := range nodes.Nodes {
		proof.Stamps = append(proof.Stamps, n.Now)
	}
	if err := h.inspect(ctx); err != nil {
		return err
	}
	b := h.next
	b.Proof, b.began, b.sent, h.next = proof, began, time.Now(), new(Beat)
	h.beats.underWay.Store(b.Heartbeat, b)
	if err := h.stream.Emit(ctx, proof.Heartbeat); err != nil {
		h.beats.underWay.Delete(b.Heartbeat)
		h.next.flushes.merge(b.flushes)
		return err
	}
	if accepted(&nodes) {
		h.announce(ctx, proved)
	}
	return nil
}

// inspect flushes at once if it fails, because no heartbeat will follow.
func (h *heart) inspect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	began := time.Now()
	if err := h.stream.Inspect(ctx, h.next); err != nil {
		return errors.Join(err, h.invalidate(ctx, &h.next.flushes))
	}
	if h.next.Number != h.number {
		h.number = h.next.Number
		h.next.newSchema = true
		h.checkMeaning(ctx)
	}
	h.quiet++
	if !h.next.Quiet {
		h.quiet = 0
	}
	h.catalog, h.inspections = h.next.Catalog, [2]time.Duration{h.inspections[1], time.Since(began)}
	return nil
}

// hurryHeart ends the pause before the next heartbeat.
func (s *session) hurryHeart() {
	select {
	case s.hurry <- struct{}{}:
	default:
	}
}
