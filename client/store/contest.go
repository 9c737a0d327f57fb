package store

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/turns"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// contest is one call that competes with other instances for a lock or a value.
//
// Losers pause and winners do not, so a busy instance would win for ever. A caller that has lost for a while therefore leaves a
// mark under another key. An instance with a streak of wins looks for that mark now and then, and waits until it is gone. Other
// calls send no further request, and correctness does not depend on marks.
type contest struct {
	*remote
	key    string
	pauses pauses

	looked   time.Time // when the streak began, or last looked for a mark
	nextMark time.Time
	mark     uint64 // the version of this call's mark; 0 is none
}

const (
	lookEvery   = 250 * time.Millisecond // also the longest wait for a mark
	markSeconds = 2
)

// markKey returns the key under which a waiting caller leaves its mark. It has the kind and tenant of the key, and no id has it.
func (c *contest) markKey() string {
	prefix, _, _ := strings.Cut(c.key, ":")
	return prefix + ":%w" + strconv.FormatUint(shard.Hash([]byte(c.key)), 36)
}

// enter prepares the first attempt of a change. It first yields to other processes that wait for the key, unless it has just done so.
func (c *contest) enter(ctx context.Context) {
	c.looked = c.hooks.Streaks.Take(c.key)
	if time.Since(c.looked) >= lookEvery {
		c.yield(ctx)
		c.looked = time.Now()
	}
	c.nextMark = time.Now().Add(turns.StreakGap)
}

// yield waits while another caller's mark stays on the key. It leaves its caller half of its time.
func (c *contest) yield(ctx context.Context) {
	limit := lookEvery
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	read := request(protocol.VerbMG, c.markKey(), flagsRead)
	mark := c.plain.Offer(ctx, read).Version
	for mark != 0 && nap.Sleep(ctx, turns.StreakGap/10) == nil {
		if c.plain.Offer(ctx, read).Version != mark {
			return
		}
	}
}

// waitAfterLoss pauses after a lost attempt, and leaves a mark that asks the other callers to yield. It returns false if ctx has
// ended.
func (c *contest) waitAfterLoss(ctx context.Context) bool {
	c.looked = time.Now()
	end, hasDeadline := ctx.Deadline()
	leavesSoon := hasDeadline && time.Until(end) < turns.StreakGap // it could not remove its mark
	if c.looked.After(c.nextMark) && !leavesSoon {
		c.nextMark = c.looked.Add(lookEvery)
		add := c.storeRequest(c.markKey(), item{}, modeAdd)
		add.TTL = markSeconds
		c.mark = cmp.Or(c.plain.Offer(ctx, add).Version, c.mark)
	}
	return c.pauses.wait(ctx)
}

// leave removes the mark by which this caller has asked others to yield, after its last attempt.
func (c *contest) leave() {
	if c.mark != 0 {
		go c.plain.Offer(context.Background(), removal(c.markKey(), c.mark))
	}
}

// noteWin records when this caller has last checked for rivals, at a moment when other callers can win again.
func (c *contest) noteWin() { c.hooks.Streaks.Put(c.key, c.looked) }
