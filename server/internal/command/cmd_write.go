package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// The commands of writers: ld, lw, lc, la and lf.

// appendFailure composes the reply for an error of the owner.
func appendFailure(dst []byte, err error) []byte {
	if errors.Is(err, owner.ErrUnavailable) && !errors.Is(err, owner.ErrPartial) {
		return protocol.AppendServerError(dst, fmt.Sprintf("%v; nothing was done", err))
	}
	return protocol.AppendServerError(dst, err.Error())
}

func (e *executor) invalidate(req *protocol.Request) {
	e.owner.OnlyRows = req.OnlyRows
	token, err := e.owner.Invalidate(e.at.Now, shard.Hash(req.Key), req.Key, int64(req.StaleFor)*clock.Second)
	if err != nil {
		e.fail(req, err)
		return
	}
	e.count(req.Verb, stats.OK)
	e.node.passHoldSoon(&e.owner, &req.Echo)
	e.out = protocol.AppendInvalidated(e.out, &req.Echo, uint64(token))
}

// intentBegin opens a write intent. The first intent of its kind in a tenure waits for the
// keeper's disk; the connection's later requests do not.
func (e *executor) intentBegin(req *protocol.Request) {
	if req.OnTag {
		e.tagIntentBegin(req)
		return
	}
	in := owner.Intent{Kind: lease.Fenced, Length: req.LeaseFor, Nonce: req.Nonce}
	if req.Bounded {
		in.Kind = lease.Bounded
	}
	if in.Length == 0 {
		in.Length = defaultIntent
	}
	in.Retries = e.node.hasOtherNodes() // moves make the writers of a cluster expect refusals
	hash := shard.Hash(req.Key)
	token, left, err := e.owner.Begin(e.at.Now, hash, req.Key, in)
	if !errors.Is(err, owner.ErrNotNoted) {
		if e.forwardToOwner(req, err) {
			return
		}
		e.out = e.node.appendIntent(e.out, &e.owner, &req.Echo, token, left, err)
		return
	}
	key, echo := bytes.Clone(req.Key), req.Echo.Clone()
	in.Nonce = append([]byte(nil), req.Nonce...)
	e.inBackground(func(ctx context.Context, by *owner.Caller) []byte {
		token, left, err := e.node.beginNoted(ctx, by, hash, key, in)
		return e.node.appendIntent(nil, by, &echo, token, left, err)
	})
}

func (n *Node) hasOtherNodes() bool {
	m := n.Forwarder.Routes.Map()
	return m != nil && len(m.Nodes) > 1
}

// defaultIntent is the length of an intent if the request has none.
const defaultIntent = 5 * time.Second

func (n *Node) beginNoted(ctx context.Context, by *owner.Caller, hash uint64, key []byte, in owner.Intent) (lease.Token, time.Duration, error) {
	for {
		if err := n.Owner.Note(ctx, hash, in); err != nil {
			return 0, 0, err
		}
		token, left, err := by.Begin(n.Session.Read().Now, hash, key, in)
		if !errors.Is(err, owner.ErrNotNoted) {
			return token, left, err
		}
	}
}

func (n *Node) appendIntent(dst []byte, by *owner.Caller, e *protocol.Echo, token lease.Token, left time.Duration, err error) []byte {
	switch {
	case forward.Final(err):
		n.Stats.Add(protocol.VerbLW, stats.Error)
		return protocol.AppendClientError(dst, err.Error())
	case err != nil:
		n.Stats.Add(protocol.VerbLW, stats.Unavailable)
		n.countLocalRejection(err)
		return appendFailure(dst, err)
	}
	n.Stats.Add(protocol.VerbLW, stats.OK)
	n.passHoldSoon(by, e)
	return protocol.AppendIntent(dst, e, uint64(token), left)
}

// inBackground completes a command in a goroutine, while the connection's next requests are executed.
func (e *executor) inBackground(work func(context.Context, *owner.Caller) []byte) {
	slot := e.conn.Reserve(nil)
	e.later(work, func(reply []byte) { slot.Fill(reply) })
}

// later is inBackground for a command that has its own way to deliver the reply. That waits for the near copies of what the
// command has changed, before and during work.
func (e *executor) later(work func(context.Context, *owner.Caller) []byte, deliver func(reply []byte)) {
	node, timing, by := e.node, e.takeTiming(), e.owner
	e.owner.TakeHold() // by has both waits now
	e.owner.TakeBackups()
	node.background.Go(func() {
		ctx, cancel := context.WithTimeoutCause(node.Context, keeperTimeout, errKeeperSilent)
		defer cancel()
		confirmed := startWait(by.TakeBackups()) // or its time would begin after that of the work
		reply := work(ctx, &by)
		reply, err := node.awaitHold(&by, reply)
		if !<-confirmed {
			err = errNoBackup
		}
		if err != nil {
			reply = protocol.AppendUnavailable(nil, err.Error())
		}
		node.Stats.Latencies.Replied(timing)
		deliver(reply)
	})
}

// keeperTimeout limits the wait for the keeper's disk, or for an election. After that time a
// node without a majority has lost its session, so waiting longer does not help.
const keeperTimeout = 4 * time.Second

var errKeeperSilent = fmt.Errorf("no result within %v", keeperTimeout)

func (e *executor) intentCommit(req *protocol.Request) {
	if req.OnTag {
		e.tagIntentEnd(req)
		return
	}
	e.owner.OnlyRows = req.OnlyRows
	out, err := e.owner.End(e.at.Now, shard.Hash(req.Key), req.Key, lease.Token(req.Token))
	e.replyIntentEnd(req, out, err)
}

func (e *executor) intentAbort(req *protocol.Request) {
	if req.OnTag {
		e.tagIntentEnd(req)
		return
	}
	out, gaveBack, err := e.owner.Abort(e.at.Now, shard.Hash(req.Key), req.Key, lease.Ends{Token: lease.Token(req.Token), Nonce: req.Nonce, Restore: req.Restore})
	if err == nil && gaveBack {
		e.count(req.Verb, stats.GaveBack)
		e.out = protocol.AppendDone(e.out, &req.Echo)
		return
	}
	e.replyIntentEnd(req, out, err)
}

func (e *executor) replyIntentEnd(req *protocol.Request, out lease.Outcome, err error) {
	if err != nil {
		e.fail(req, err)
		return
	}
	if req.Verb == protocol.VerbLA { // readers release their leases on the connections for reads
		e.node.passHold(&e.owner, &req.Echo)
	} else {
		e.node.passHoldSoon(&e.owner, &req.Echo)
	}
	switch out {
	case lease.Ended:
		e.count(req.Verb, stats.OK)
		e.out = protocol.AppendDone(e.out, &req.Echo)
	case lease.EndedLate:
		e.count(req.Verb, stats.Late)
		e.out = protocol.AppendLate(e.out, &req.Echo)
	default:
		e.count(req.Verb, stats.Miss)
		e.out = protocol.AppendGone(e.out, &req.Echo)
	}
}

// fence executes lf, the report that the source is fenced. If it raises the epoch, it waits for
// the keeper's disk.
func (e *executor) fence(req *protocol.Request) {
	hash, token := shard.Hash(req.Key), lease.Token(req.Token)
	if !e.owner.NeedsRaise(hash, token) {
		err := e.owner.Fence(e.node.Context, hash, token)
		if !e.forwardToOwner(req, err) {
			e.out = e.node.appendFenced(e.out, &req.Echo, err)
		}
		return
	}
	echo := req.Echo.Clone()
	e.inBackground(func(ctx context.Context, _ *owner.Caller) []byte {
		return e.node.appendFenced(nil, &echo, e.node.Owner.Fence(ctx, hash, token))
	})
}

func (n *Node) appendFenced(dst []byte, e *protocol.Echo, err error) []byte {
	switch {
	case errors.Is(err, owner.ErrFuture):
		n.Stats.Add(protocol.VerbLF, stats.Error)
		return protocol.AppendClientError(dst, err.Error())
	case err != nil:
		n.Stats.Add(protocol.VerbLF, stats.Unavailable)
		n.countLocalRejection(err)
		return appendFailure(dst, err)
	}
	n.Stats.Add(protocol.VerbLF, stats.OK)
	return protocol.AppendDone(dst, e)
}
