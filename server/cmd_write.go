package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// The commands of writers: ld, lw, lc, la, lt and lf.

// appendFailure composes the reply for an error of the owner.
func appendFailure(dst []byte, err error) []byte {
	if errors.Is(err, owner.ErrUnavailable) && !errors.Is(err, owner.ErrPartial) {
		return protocol.AppendServerError(dst, fmt.Sprintf("%v; nothing was done", err))
	}
	return protocol.AppendServerError(dst, err.Error())
}

func (e *executor) invalidate(req *protocol.Request) {
	token, err := e.owner.Invalidate(e.at.Now, shard.Hash(req.Key), req.Key, int64(req.StaleFor)*clock.Second)
	if err != nil {
		e.fail(req, err)
		return
	}
	e.count(req.Verb, stats.OK)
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
	hash := shard.Hash(req.Key)
	token, left, err := e.owner.Begin(e.at.Now, hash, req.Key, in)
	if !errors.Is(err, owner.ErrNotNoted) {
		if e.forwardToOwner(req, err) {
			return
		}
		e.out = e.srv.appendIntent(e.out, &req.Echo, token, left, err)
		return
	}
	key, echo := bytes.Clone(req.Key), req.Echo.Clone()
	in.Nonce = append([]byte(nil), req.Nonce...)
	e.inBackground(func(ctx context.Context, by *owner.Caller) []byte {
		token, left, err := e.srv.beginNoted(ctx, by, hash, key, in)
		return e.srv.appendIntent(nil, &echo, token, left, err)
	})
}

// defaultIntent is the length of an intent if the request has none.
const defaultIntent = 5 * time.Second

func (s *Server) beginNoted(ctx context.Context, by *owner.Caller, hash uint64, key []byte, in owner.Intent) (lease.Token, time.Duration, error) {
	for {
		if err := s.owner.Note(ctx, hash, in); err != nil {
			return 0, 0, err
		}
		token, left, err := by.Begin(s.session.Read().Now, hash, key, in)
		if !errors.Is(err, owner.ErrNotNoted) {
			return token, left, err
		}
	}
}

func (s *Server) appendIntent(dst []byte, e *protocol.Echo, token lease.Token, left time.Duration, err error) []byte {
	switch {
	case isFinal(err):
		s.stats.Add(protocol.VerbLW, stats.Error)
		return protocol.AppendClientError(dst, err.Error())
	case err != nil:
		s.stats.Add(protocol.VerbLW, stats.Unavailable)
		s.countLocalRejection(err)
		return appendFailure(dst, err)
	}
	s.stats.Add(protocol.VerbLW, stats.OK)
	return protocol.AppendIntent(dst, e, uint64(token), left)
}

// inBackground completes a command in a goroutine, while the connection's next requests are executed.
func (e *executor) inBackground(work func(context.Context, *owner.Caller) []byte) {
	slot := e.reserveSlot(nil)
	e.later(work, func(reply []byte) { slot.Fill(reply) })
}

// later is inBackground for a command that has its own way to deliver the reply. That waits for the near copies of what the
// command has changed, before and during work.
func (e *executor) later(work func(context.Context, *owner.Caller) []byte, deliver func(reply []byte)) {
	srv, timing, by := e.srv, e.takeTiming(), e.owner
	e.owner.TakeHold() // by has it now
	srv.background.Go(func() {
		ctx, cancel := context.WithTimeoutCause(srv.ctx, keeperTimeout, errKeeperSilent)
		defer cancel()
		reply := work(ctx, &by)
		srv.awaitHold(&by)
		srv.stats.Latencies.Replied(timing)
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
	switch {
	case err != nil:
		e.fail(req, err)
	case out == lease.Ended:
		e.count(req.Verb, stats.OK)
		e.out = protocol.AppendDone(e.out, &req.Echo)
	case out == lease.EndedLate:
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
		err := e.owner.Fence(e.srv.ctx, hash, token)
		if !e.forwardToOwner(req, err) {
			e.out = e.srv.appendFenced(e.out, &req.Echo, err)
		}
		return
	}
	echo := req.Echo.Clone()
	e.inBackground(func(ctx context.Context, _ *owner.Caller) []byte {
		return e.srv.appendFenced(nil, &echo, e.srv.owner.Fence(ctx, hash, token))
	})
}

func (s *Server) appendFenced(dst []byte, e *protocol.Echo, err error) []byte {
	switch {
	case errors.Is(err, owner.ErrFuture):
		s.stats.Add(protocol.VerbLF, stats.Error)
		return protocol.AppendClientError(dst, err.Error())
	case err != nil:
		s.stats.Add(protocol.VerbLF, stats.Unavailable)
		s.countLocalRejection(err)
		return appendFailure(dst, err)
	}
	s.stats.Add(protocol.VerbLF, stats.OK)
	return protocol.AppendDone(dst, e)
}

// invalidatingTag executes lt on this node. Values with tags have no near copies.
func invalidatingTag(tag []byte) shardOperation {
	return func(by *owner.Caller, now int64, done func(shard.ID)) (lease.Token, error) {
		return by.BumpTag(now, tag, done)
	}
}
