package follow

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/copywait"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
)

// copiedKeys is a cache in which every key has a copy.
type copiedKeys struct{ Cache }

func (copiedKeys) Invalidate(ctx context.Context, keys ...string) error {
	if len(keys) == 0 {
		return nil
	}
	return copywait.Until(ctx, time.Now().Add(shard.NearWait))
}

type allVisible struct{ Stream }

func (allVisible) AwaitVisible(context.Context, []Commit) error { return nil }

// applying returns a session whose apply runs until the test ends.
func applying(t *testing.T, c Cache) *session {
	s := &session{cache: c, stream: allVisible{}, batches: make(chan batch)}
	go func() { _ = s.apply(t.Context()) }()
	return s
}

func (s *session) give(b batch) {
	s.batches <- b
	synctest.Wait()
}

// lostNode is a cache in which flushes and the key "lost" wait for a takeover.
type lostNode struct {
	Cache
	takeover    chan struct{}
	invalidated chan string
}

func (c lostNode) FlushPrefix(context.Context, string) error {
	<-c.takeover
	return nil
}

func (c lostNode) Invalidate(_ context.Context, keys ...string) error {
	for _, key := range keys {
		if key == "lost" {
			<-c.takeover
		}
		c.invalidated <- key
	}
	return nil
}

func TestALostNodeHoldsUpHeartbeatsButNoOtherKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := lostNode{takeover: make(chan struct{}), invalidated: make(chan string, 3)}
		s, beat := applying(t, c), new(Beat)
		s.give(batch{keys: []string{"lost"}})
		s.give(batch{keys: []string{"a"}, prefixes: []string{"p"}})
		s.give(batch{keys: []string{"b"}, beat: beat})
		require.Equal(t, "ab", <-c.invalidated+<-c.invalidated)
		require.Nil(t, s.beats.applied())
		close(c.takeover)
		synctest.Wait()
		require.Same(t, beat, s.beats.applied())
	})
}

// K17: 1 C has a copy. 2 ld is answered early. 3 A heartbeat is proved, and `follow wait` returns. 4 C reads the old copy.
func TestSchedule_K17_HeartbeatsWaitForCopies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, began := applying(t, copiedKeys{}), time.Now()
		first, second := new(Beat), new(Beat)
		for _, b := range []batch{{keys: []string{"a"}}, {beat: first}} {
			s.give(b)
		}
		require.Zero(t, time.Since(began), "other keys go on")

		time.Sleep(shard.NearWait - time.Nanosecond)
		s.give(batch{keys: []string{"a"}, beat: second})
		require.Nil(t, s.beats.applied())
		time.Sleep(time.Nanosecond)
		require.Same(t, first, s.beats.applied(), "later copies do not hold it back")
		time.Sleep(shard.NearWait)
		require.Same(t, second, s.beats.applied())
	})
}

// standby is a database whose commits become visible when visible is closed.
type standby struct {
	Stream
	visible chan struct{}
}

func (s standby) AwaitVisible(ctx context.Context, _ []Commit) error {
	select {
	case <-s.visible:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Q30: 1 X waits for a standby. 2 Another barrier has its key invalidated. 3 R fills the old row. 4 X becomes visible, and
// its barrier or its round skips the key.
func TestSchedule_Q30_WaitsOvertakeTheCheck(t *testing.T) {
	behind := func(first batch, test func(t *testing.T, s *session, invalidated func() string)) {
		bubble.Test(t, func(t *testing.T) {
			c := lostNode{invalidated: make(chan string, 8)}
			s := &session{cache: c, stream: standby{visible: make(chan struct{})}, batches: make(chan batch), waits: make(chan waits, 8)}
			go func() { _ = s.apply(t.Context()) }()
			first.commits = []Commit{{Number: 1}}
			s.give(first)
			s.give(batch{commits: []Commit{{Number: 2}}, keys: []string{"y"}})
			test(t, s, func() (keys string) {
				for synctest.Wait(); len(c.invalidated) > 0; {
					keys += <-c.invalidated
				}
				return keys
			})
		})
	}
	behind(batch{keys: []string{"x"}}, func(t *testing.T, s *session, invalidated func() string) {
		s.give(batch{beat: new(Beat)})
		require.Empty(t, invalidated())
		for i := range 2 {
			s.give(batch{waits: []string{"N"}})
			require.Equal(t, "xy", invalidated())
			require.Len(t, s.waits, i+1)
		}
		require.Nil(t, s.beats.applied(), "a heartbeat stands for all commits")
		close(s.stream.(standby).visible)
		require.Contains(t, []string{"xy", "yx"}, invalidated())
		require.NotNil(t, s.beats.applied())
	})
	for catalog, first := range map[bool]batch{false: {prefixes: []string{"p"}}, true: {}} {
		behind(first, func(t *testing.T, s *session, _ func() string) {
			s.give(batch{waits: []string{"N"}, waitsForCatalog: catalog})
			require.Empty(t, s.waits)
		})
	}
}

func TestARoundKeepsTheReasonOfEachFlush(t *testing.T) {
	var round batch
	for _, reason := range []string{"a statement: CREATE", "", "a statement: RENAME", "a statement: CREATE"} {
		var b batch
		b.flush(reason, []string{"product:"})
		round.merge(b)
	}
	require.Equal(t, batch{prefixes: []string{"product:"}, reasons: []string{"a statement: CREATE", "a statement: RENAME"}}, round)
}
