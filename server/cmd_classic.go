package server

import (
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// memcached's basic commands. If a key is quarantined or in doubt, reads miss and nothing is
// stored.

// get replies to the keys of a get from e.next on. It returns false if the batch is full before
// the last key, or if a value must come from disk.
func (e *executor) get() bool {
	req := e.parser.Request()
	e.resume = false
	spread := !e.routes.Alone() && plainRead(req)
	for prepared := e.next; e.next < len(req.Keys); {
		if len(e.out) >= e.batchBytes || e.waiting > 0 && e.noRoom() {
			e.resume = true
			return false
		}
		if left := len(req.Keys) - e.next; e.next >= prepared && left > 1 {
			prepared = e.next + min(left, owner.PrefetchKeys)
			if spread {
				e.prefetchOwn(req.Keys[e.next:prepared])
			} else {
				e.next += e.beginKeys(req, req.Keys[e.next:prepared])
			}
			continue
		}
		if spread && e.readElsewhere(req, req.Keys[e.next]) {
			e.next++
			continue
		}
		err := e.getKey(req, req.Keys[e.next])
		for err == owner.ErrOnDisk && e.promote(req.Keys[e.next:]...) {
			err = e.getKey(req, req.Keys[e.next])
		}
		if err != nil && !e.readLater(req, req.Keys[e.next], err) {
			if e.resume = e.disk.started || e.waitsForDisk(req.Keys[e.next:], err); e.resume {
				return false
			}
			if len(req.Keys) > 1 && e.getFromOwners(req, err) {
				return true
			}
			e.failAfter(req, e.next, err)
			return true
		}
		e.next++
	}
	e.out = append(e.out, protocol.LineEnd...)
	return true
}

// beginKeys prefetches some keys of a get, replies to the plain hits at their beginning, and returns their number. It only
// prefetches for gets, gat and gats, and while watchers or prefix statistics are on.
func (e *executor) beginKeys(req *protocol.Request, keys [][]byte) (hits int) {
	if req.Verb != protocol.VerbGet && req.Verb != protocol.VerbLeaseGet || e.watched.kinds != 0 || e.srv.stats.Prefixes.On() {
		e.owner.Prefetch(keys)
		return 0
	}
	e.reader.viewer.executor = e
	if hits = e.owner.PlainHits(e.at.Now, keys, &e.reader.viewer); hits > 0 {
		e.tally.Add(req.Verb, stats.Hit, hits)
	}
	return hits
}

// prefetchOwn prefetches those of some keys that this node owns.
func (e *executor) prefetchOwn(keys [][]byte) {
	var list [owner.PrefetchKeys][]byte
	own := list[:0]
	for _, key := range keys {
		if e.routes.Other(shard.Hash(key)) == nil {
			own = append(own, key)
		}
	}
	e.owner.Prefetch(own)
}

func (e *executor) getKey(req *protocol.Request, key []byte) error {
	e.lookForWatchers(key)
	var found bool
	var err error
	switch req.Verb {
	case protocol.VerbLeaseGet:
		found, err = e.leaseGetMcrouter(key)
	case protocol.VerbGat, protocol.VerbGats:
		found, err = e.getAndTouch(req, key)
	default:
		found, err = e.getOne(key, req.Verb == protocol.VerbGets)
	}
	if err != nil {
		return err
	}
	if req.Verb != protocol.VerbLeaseGet {
		e.srv.stats.Prefixes.Get(key, found)
	}
	if found {
		e.count(req.Verb, stats.Hit)
	} else {
		e.count(req.Verb, stats.Miss)
	}
	e.notifyRead(key)
	return nil
}

// getOne reads one key. It reuses e.reader.viewer, so that a get allocates nothing.
func (e *executor) getOne(key []byte, cas bool) (found bool, err error) {
	e.reader.viewer = viewer{executor: e, key: key, cas: cas}
	hash := shard.Hash(key)
	if !cas && e.owner.PlainHit(e.at.Now, hash, key, &e.reader.viewer) {
		return true, nil
	}
	return e.owner.Get(e.at.Now, hash, key, &e.reader.viewer)
}

// replyLine appends a one-line reply, unless the request has noreply.
func (e *executor) replyLine(req *protocol.Request, line string, o stats.Outcome) {
	e.count(req.Verb, o)
	if !req.NoReply {
		e.out = append(e.out, line...)
	}
}

func (e *executor) store(req *protocol.Request, mode lease.Mode) {
	hash := shard.Hash(req.Key)
	e.srv.stats.Prefixes.Set(req.Key)
	if e.srv.leaseOnly(req.Key) {
		e.replyLine(req, protocol.LineNotStored, stats.NotStored)
		return
	}
	it := lease.Item{Flags: req.ClientFlags, Expires: e.at.Expiry(req.Exptime), Value: req.Body}
	version, err := e.owner.Put(e.at.Now, hash, req.Key, mode, it)
	switch {
	case errors.Is(err, memory.ErrTooLarge):
		e.replyLine(req, "SERVER_ERROR "+tooLarge+"\r\n", stats.TooLarge)
	case err != nil:
		e.fail(req, err)
	case version == 0:
		e.replyLine(req, protocol.LineNotStored, stats.NotStored)
	default:
		e.replyLine(req, protocol.LineStored, stats.Stored)
	}
}

const tooLarge = "object too large for cache"

func (e *executor) delete(req *protocol.Request) {
	e.srv.stats.Prefixes.Delete(req.Key)
	found, err := e.owner.Delete(e.at.Now, shard.Hash(req.Key), req.Key)
	switch {
	case err != nil:
		e.fail(req, err)
	case found:
		e.replyLine(req, protocol.LineDeleted, stats.Hit)
	default:
		e.replyLine(req, protocol.LineNotFound, stats.Miss)
	}
}

func (e *executor) touch(req *protocol.Request) {
	found, err := e.owner.Touch(e.at.Now, shard.Hash(req.Key), req.Key, e.at.Expiry(req.Exptime))
	switch {
	case err != nil:
		e.fail(req, err)
	case found:
		e.replyLine(req, protocol.LineTouched, stats.Hit)
	default:
		e.replyLine(req, protocol.LineNotFound, stats.Miss)
	}
}

func (e *executor) admin(req *protocol.Request) {
	if req.Verb == protocol.VerbFlushAll {
		if e.denied(req, e.srv.cfg.Denied.Flush, "CLIENT_ERROR flush_all not allowed") {
			return
		}
		at := e.at.Now
		if req.Exptime > 0 {
			at = e.at.Expiry(req.Exptime)
		}
		e.onAllShards(req, e.srv.flushing(at))
		return
	}
	// verbosity has no effect; the settings of this server have the log level.
	e.replyLine(req, protocol.LineOK, stats.OK)
}

// flushing executes flush_all on this node, at the given time, or now if that has passed.
func (s *Server) flushing(at int64) shardOperation {
	return func(by *owner.Caller, now int64, done func(shard.ID)) (lease.Token, error) {
		err := by.Flush(now, max(at, now), done)
		if err == nil || errors.Is(err, owner.ErrPartial) {
			s.stats.Flushes.Add(1)
			s.flushedAt.Store(max(at, now))
			s.logFlush(now, at)
		}
		return 0, err
	}
}

// logFlush logs a flush for the given time, at most once a minute, because clients may flush in a
// loop.
func (s *Server) logFlush(now, at int64) {
	if omitted, ok := s.flushLog.Allow(time.Unix(0, now)); ok {
		s.log.Info("flushing all values of this node: a client sent flush_all, or an operator leasectl flush", "in", time.Duration(max(0, at-now)), omitted)
	}
}
