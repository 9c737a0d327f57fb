package forward

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// readStream finishes a readBatch whose first calls have left gaps. In each round it gives the client the complete beginning of
// the reply, waits until the transport has taken that, and asks for the next gaps by the newest map. So a reply of any size
// needs the memory of one round, and a slow client only slows down its own rounds.
type readStream struct {
	*readBatch
	hashes []uint64    // of the gaps' keys
	next   int         // the first gap that the client does not have
	kept   []*readCall // whose replies the gaps from there on need

	// An owner cuts its reply at BatchBytes. So a round has several calls, each for as many keys as the last cut reply had.
	keysPerCall int
	replySize   int // the largest of the last round
	reserved    int // in the budget, for the next round

	pause    time.Duration // the last one; 0 after a round without errors
	paused   time.Duration // all of them together
	retries  route.Retry   // they begin anew with each map, because a long reply may meet several moves
	deadline time.Time     // of the retries
	version  uint64        // of their map
}

// maxRoundCalls limits the calls of a round.
const maxRoundCalls = 32

func newReadStream(b *readBatch) *readStream {
	return &readStream{readBatch: b, keysPerCall: maxGaps, kept: slices.Clone(b.calls)}
}

func (s *readStream) run() {
	defer s.complete()
	defer func() { s.dropReplies(len(s.gaps)) }()
	var parser protocol.Parser
	for i := range s.gaps {
		key := s.gaps[i].ask
		if s.gaps[i].verb == protocol.VerbMG {
			key = s.gaps[i].parse(&parser).Key
		}
		s.hashes = append(s.hashes, shard.Hash(key))
	}
	for round := s.calls; ; round = s.ask() {
		s.node.Budget.Add(-s.reserved)
		s.reserved = 0
		s.learn(round)
		s.next = s.compose(s.next)
		if s.next == len(s.gaps) {
			return
		}
		s.dropReplies(s.next)
		s.slot.Append(s.out)
		s.out = reusable(s.out)
		time.Sleep(s.pause)
		if !s.slot.AwaitTurn() || !s.reserve() {
			return
		}
	}
}

// reserve counts the replies of the next round before they are asked for. It returns false if the client has disconnected.
func (s *readStream) reserve() bool {
	if s.replySize < reply.LargeReply {
		return true
	}
	held := 0
	for _, c := range s.kept {
		held += len(c.reply)
	}
	s.reserved = s.replySize + windowSize(s.node.Budget)
	return !s.node.Budget.Tight() && s.node.Budget.Reserve(s.reserved) || s.slot.AwaitRoom(s.reserved, held)
}

// dropReplies frees the replies that no gap from an index on needs.
func (s *readStream) dropReplies(from int) {
	s.kept = slices.DeleteFunc(s.kept, func(c *readCall) bool {
		if c.answered > 0 && int(c.gaps[c.answered-1]) >= from {
			return false
		}
		s.node.Budget.Add(-len(c.reply))
		c.reply = reusable(c.reply)
		return true
	})
}

// ask does one round. It keeps the reply for the next gap in any case, and the others while there is room.
func (s *readStream) ask() []*readCall {
	var room atomic.Int64
	room.Store(int64(windowSize(s.node.Budget)))
	for _, c := range s.kept {
		room.Add(-int64(len(c.reply)))
	}
	round := s.plan(min(1+max(0, int(room.Load()))/max(1, s.replySize), maxRoundCalls))
	var replies sync.WaitGroup
	var together internode.Batch
	deadline := time.Now().Add(s.node.Timeout)
	for i, c := range round {
		replies.Add(1)
		c.done = func(reply []byte, _ bool, err error) {
			defer replies.Done()
			c.size, c.err = len(reply), err
			if err == nil && (i == 0 || room.Add(-int64(c.size))+int64(c.size) > 0) {
				c.fillGaps(reply)
			}
		}
		c.send(deadline, &together)
	}
	together.Flush()
	replies.Wait()
	s.kept = append(s.kept, round...)
	return round
}

// plan returns at most so many calls for the first gaps that are not filled.
func (s *readStream) plan(most int) (round []*readCall) {
	for i := s.next; i < len(s.gaps); i++ {
		g := &s.gaps[i]
		if g.filled {
			continue
		}
		node := s.place(i).Node.ID
		n := slices.IndexFunc(round, func(c *readCall) bool { return c.node == node && c.verb == g.verb && len(c.gaps) < s.keysPerCall })
		if n < 0 {
			n = len(round)
			if n == most {
				break
			}
			round = append(round, &readCall{batch: s.readBatch, node: node, verb: g.verb})
		}
		round[n].add(i, g)
	}
	return round
}

func (s *readStream) place(gap int) route.Place {
	at, _ := s.node.Routes.RouteHash(s.hashes[gap]) // a batch needs a map
	return at
}

// learn sets the size of the next round and the pause before it, and gives up the keys for which retries are useless.
func (s *readStream) learn(round []*readCall) {
	var lost, failed []*readCall
	s.keysPerCall, s.replySize, s.pause = min(2*s.keysPerCall, maxGaps), 0, 0
	for _, c := range round {
		s.replySize = max(s.replySize, c.size)
		switch {
		case c.err == nil && c.size >= BatchBytes:
			s.keysPerCall = min(s.keysPerCall, max(1, c.answered))
		case c.err == nil:
		case errors.Is(c.err, internode.ErrDeadline):
			s.giveUp(c)
		case s.node.ownerLost(c.err):
			lost = append(lost, c)
		default:
			failed = append(failed, c)
		}
	}
	s.retry(lost, true)
	s.retry(failed, false)
	s.paused += s.pause
}

// retry sets the pause before some failed calls are repeated, or gives them up.
func (s *readStream) retry(calls []*readCall, ownerLost bool) {
	if len(calls) == 0 {
		return
	}
	if version := s.node.Routes.Map().Version; s.deadline.IsZero() || version != s.version {
		s.retries, s.deadline, s.version = route.Retry{Hurried: s.hurried}, time.Now().Add(s.node.readPatience()), version
	}
	if pause, again := s.retries.Next(min(time.Until(s.deadline), s.node.Timeout-s.paused), ownerLost); again {
		s.pause = max(s.pause, pause)
		return
	}
	for _, c := range calls {
		s.giveUp(c)
	}
}

// giveUp turns the keys into misses that would fail like a call: those of its node, or only those of the shard that the
// node has rejected.
func (s *readStream) giveUp(c *readCall) {
	why, first := s.node.reasonOf(c.err), s.place(int(c.gaps[c.answered])).Shard
	if s.node.ownerLost(c.err) && !s.hurried {
		s.outstanding.gaveUp.Store(true)
	}
	s.node.Stats.ForwardsRefused.Add(1)
	for i := s.next; i < len(s.gaps); i++ {
		if at := s.place(i); !s.gaps[i].filled && at.Node.ID == c.node && (why != stats.Moving || at.Shard == first) {
			s.miss(&s.gaps[i], why)
		}
	}
}
