package plain

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/reserved"
)

// AdmitWrite returns an error unless the cluster would keep a key's value, or the program accepts its loss.
func (s Sender) AdmitWrite(ctx context.Context, key string) error {
	if s.MayLose || s.accepts(key) {
		return nil
	}
	err := s.awaitMap(ctx, key) // the name may have just been declared
	if s.accepts(key) {
		return nil
	}
	s.counts.errors.Add(1)
	s.reportSoon()
	if err != nil {
		return err
	}
	prefix := string(s.Namespace) + key[:strings.IndexAny(key, reserved.KindSeparators)+1]
	return fmt.Errorf("%w, so a crash, a flush or a full node would lose its values: run `leasectl durable add %s`, "+
		"or call MayLose if that does no harm", ErrNotDurable, shellWord(prefix))
}

// accepts reports whether a store may write a key, according to the last map. A cache for tests, or one without a data directory, can
// keep nothing anyway.
func (t *Transport) accepts(key string) bool {
	m := t.Router.LastMap()
	return m != nil && (m.Ephemeral || strings.HasPrefix(m.Cluster, reserved.TestCluster) || t.Router.IsDurable([]byte(key)))
}

// awaitMap waits until the client has a recent map with all durable prefixes. It goes on through a takeover.
func (t *Transport) awaitMap(ctx context.Context, key string) error {
	began := time.Now()
	for pauses := (routing.Backoff{}); ; {
		err := t.reread.do(ctx, t.Router)
		if err == nil && t.Router.LastMap().DurableUnknown {
			err = fmt.Errorf("%w: the node is starting, and does not know the durable prefixes yet", routing.ErrUnavailable)
		}
		if err == nil || !t.Transient(err) || max(time.Since(began), t.Router.LostFor([]byte(key))) >= t.RetryFor {
			return err
		}
		if !pauses.Wait(ctx, t.Router, routing.Unlimited) {
			return fmt.Errorf("%w; then: %w", err, ctx.Err())
		}
	}
}

// IsFollowed reports whether a follower invalidates some keys with a prefix. It goes by the last map, and asks for the first one.
func (t *Transport) IsFollowed(ctx context.Context, prefix string) (is, isCertain bool) {
	if t.Router.LastMap() == nil && t.reread.do(ctx, t.Router) != nil {
		return false, false
	}
	prefix = string(t.Namespace) + prefix
	return slices.ContainsFunc(t.Router.LastMap().Followed, func(followed string) bool {
		return strings.HasPrefix(prefix, followed) || strings.HasPrefix(followed, prefix)
	}), true
}

// rereadEvery is how long callers share the result of a request for the map, so that refused writes do not each send one.
const rereadEvery = 100 * time.Millisecond

// sharedReread has the last request for the map.
type sharedReread struct {
	mu   sync.Mutex
	last *reread
}

type reread struct {
	done  chan struct{}
	ended time.Time
	err   error
}

func (s *sharedReread) do(ctx context.Context, router *routing.Router) error {
	r := s.join(router)
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return fmt.Errorf("%w: no node has named the durable prefixes yet: %w", routing.ErrUnavailable, ctx.Err())
	}
}

// join returns the request that is under way or has just ended, or else begins one.
func (s *sharedReread) join(router *routing.Router) *reread {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.last; r != nil && (r.ended.IsZero() || time.Since(r.ended) < rereadEvery) {
		return r
	}
	r := &reread{done: make(chan struct{})}
	s.last = r
	go func() { // Close ends it
		r.err = router.RereadMap(router.Context())
		s.mu.Lock()
		r.ended = time.Now()
		s.mu.Unlock()
		close(r.done)
	}()
	return r
}

func shellWord(text string) string {
	if !strings.ContainsAny(text, "!\"#$&'()*;<>?[\\]`{|}~") {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
