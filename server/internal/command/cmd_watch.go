package command

import (
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/internal/edit"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/internal/watch"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// The command watch, and the events of other commands. The events are those of memcached, in
// which each command first looks up its item. lg appears as item_get, ls as item_store, and ld
// as deleted.

// watch makes the connection a watcher. Its transport then calls clientConn.Stream.
func (e *executor) watch(req *protocol.Request) {
	if e.denied(req, e.node.Denied.Watch, "CLIENT_ERROR watch commands not allowed") {
		return
	}
	if e.pipelined() {
		e.replyLine(req, "ERROR cannot pipeline other commands before watch\r\n", stats.Error)
		return
	}
	kinds, ok := watch.ParseKinds(req.Args)
	if !ok {
		e.replyLine(req, "ERROR\r\n", stats.Error)
		return
	}
	w, refusal := e.node.Watchers.Join(kinds)
	if w == nil {
		e.replyLine(req, refusal, stats.Unavailable)
		return
	}
	e.watcher = w
	e.replyLine(req, protocol.LineOK, stats.OK)
}

// watchedRequest has what watchers want to know about a request.
type watchedRequest struct {
	kinds     watch.Kinds   // the kinds that watchers want from this batch
	outcome   stats.Outcome // or noOutcome
	valueSize int           // length of the value in the reply, or noValue
	found     owner.Found
	oldSize   int // of the value before the command, if there was one
}

const (
	noOutcome = stats.Outcomes
	noValue   = -1
)

// executeWatched is execute while there are watchers. The events follow the reply, in the order
// of the requests.
func (e *executor) executeWatched(req *protocol.Request) (done bool) {
	e.lookForWatchers(req.Key)
	e.watched.outcome, e.editor.Result = noOutcome, edit.NotStored
	done = e.execute(req)
	if e.watched.outcome != noOutcome && e.watched.outcome != stats.Unavailable {
		e.notifyWatchers(req)
	}
	return done
}

// lookForWatchers looks up a key before its command. Another command may change the key in
// between; if the reply shows that, it decides about the event.
func (e *executor) lookForWatchers(key []byte) {
	e.watched.found, e.watched.oldSize, e.watched.valueSize = owner.Absent, 0, noValue
	if e.watched.kinds&(watch.Fetchers|watch.Deletions) == 0 || len(key) == 0 {
		return
	}
	// On an error the node is stopping, and the command fails as well.
	e.watched.found, e.watched.oldSize, _ = e.owner.Look(e.at.Now, shard.Hash(key), key)
}

func (e *executor) notifyWatchers(req *protocol.Request) {
	came, found := e.watched.outcome, e.watched.found == owner.Present
	switch req.Verb {
	case protocol.VerbMG, protocol.VerbLG:
		e.notifyRead(req.Key)
	case protocol.VerbTouch, protocol.VerbME:
		e.notifyLookup(req.Key, came == stats.Hit)
	case protocol.VerbIncr, protocol.VerbDecr:
		e.notifyLookup(req.Key, came != stats.Miss)
	case protocol.VerbMA:
		e.notifyLookup(req.Key, found)
		if !found && req.HasVivify && e.editor.Result == edit.Stored {
			e.notifyLookup(req.Key, false)
			e.notifyStore(req, "add", "stored", e.editor.Expires, e.editor.NewSize)
		}
	case protocol.VerbSet, protocol.VerbAdd, protocol.VerbReplace, protocol.VerbCAS,
		protocol.VerbAppend, protocol.VerbPrepend, protocol.VerbMS:
		e.notifyLookup(req.Key, found)
		e.notifyStored(req)
	case protocol.VerbLS, protocol.VerbLeaseSet:
		if !req.Usage {
			e.notifyStored(req)
		}
	case protocol.VerbDelete:
		e.notifyLookup(req.Key, came == stats.Hit)
		if came == stats.Hit {
			e.notifyDeleted(req.Key, "delete")
		}
	case protocol.VerbMD:
		e.notifyMetaDelete(req)
	case protocol.VerbLD:
		e.notifyDeleted(req.Key, "ld") // also without an item, as it voids a lease
	}
}

// notifyRead reports a read. The reply had a value, or none.
func (e *executor) notifyRead(key []byte) {
	if e.watched.kinds&watch.Fetchers == 0 {
		return
	}
	if e.watched.valueSize != noValue {
		e.watched.found, e.watched.oldSize = owner.Present, e.watched.valueSize
	} else if e.watched.found == owner.Present {
		e.watched.found = owner.Absent
	}
	e.node.Watchers.NotifyGet(e.number, key, e.watched.found, e.watched.oldSize)
}

// notifyLookup reports the look-up that is part of a command.
func (e *executor) notifyLookup(key []byte, there bool) {
	if e.watched.kinds&watch.Fetchers == 0 {
		return
	}
	switch {
	case there && e.watched.found != owner.Present:
		e.watched.found, e.watched.oldSize = owner.Present, 0 // a stub, for example
	case !there && e.watched.found == owner.Present:
		e.watched.found = owner.Absent
	}
	e.node.Watchers.NotifyGet(e.number, key, e.watched.found, e.watched.oldSize)
}

// notifyStored reports the result of a store.
func (e *executor) notifyStored(req *protocol.Request) {
	status, size := "not_stored", len(req.Body)
	expires := e.at.Expiry(req.Exptime)
	switch req.Verb {
	case protocol.VerbMS:
		expires = e.at.Expiry(req.TTL)
	case protocol.VerbLS:
		expires = e.at.FillExpiry(req)
	}
	switch {
	case e.watched.outcome == stats.TooLarge:
		status = "too_large"
	case !edits(req.Verb):
		if e.watched.outcome == stats.Stored {
			status = "stored"
		}
	case e.editor.Result == edit.Stored:
		status, size, expires = "stored", e.editor.NewSize, e.editor.Expires
	case e.editor.Result == edit.Exists:
		status = "exists"
	case e.editor.Result == edit.NotFound:
		status = "not_found"
	}
	e.notifyStore(req, e.storeCommand(req), status, expires, size)
}

// edits reports whether the editor executes the store.
func edits(v protocol.Verb) bool {
	return v == protocol.VerbMS || v == protocol.VerbCAS || v == protocol.VerbAppend || v == protocol.VerbPrepend
}

// storeCommand returns the name of a store. That of an ms is its mode.
func (e *executor) storeCommand(req *protocol.Request) string {
	if req.Verb != protocol.VerbMS {
		return req.Verb.String()
	}
	switch edit.Mode(req) {
	case 'C':
		return "cas"
	case 'E':
		return "add"
	case 'A':
		return "append"
	case 'P':
		return "prepend"
	case 'R':
		return "replace"
	}
	return "set"
}

func (e *executor) notifyStore(req *protocol.Request, command, status string, expires int64, size int) {
	if e.watched.kinds&watch.Mutations == 0 {
		return
	}
	event := protocol.WatchEvent{
		Kind: protocol.WatchStore, Key: req.Key, Status: status, Command: command, Conn: e.number,
	}
	if status != "too_large" {
		event.Class, event.Size = protocol.SlabClass, size
	}
	if expires != 0 {
		// As in memcached, the number is unsigned: a time in the past is just below 2^32.
		event.TTL = int64(uint32(max(-1, (expires-e.at.Now)/clock.Second)))
	}
	e.node.Watchers.Notify(watch.Mutations, &event)
}

// notifyMetaDelete reports an md, which may also store (x) or only mark the item (I).
func (e *executor) notifyMetaDelete(req *protocol.Request) {
	done := e.editor.Result == edit.Stored
	e.notifyLookup(req.Key, done || e.editor.Result == edit.Exists)
	if done && req.DropValue {
		e.notifyLookup(req.Key, true)
		e.notifyStore(req, "set", "stored", e.editor.Expires, 0)
		e.watched.oldSize = 0
	}
	if done && !req.MarkStale {
		e.notifyDeleted(req.Key, "md")
	}
}

func (e *executor) notifyDeleted(key []byte, command string) {
	if e.watched.kinds&watch.Deletions == 0 {
		return
	}
	event := protocol.WatchEvent{Kind: protocol.WatchDeletion, Key: key, Command: command, Class: protocol.SlabClass, Size: e.watched.oldSize}
	e.node.Watchers.Notify(watch.Deletions, &event)
}

// rejectMalformedWatched is rejectMalformed while there are watchers. A value that is too large
// counts as a store, and some commands remove the old value.
func (e *executor) rejectMalformedWatched(req *protocol.Request) {
	tooLarge := req.Err.Cause == protocol.CauseTooLarge && len(req.Key) > 0
	if tooLarge {
		e.lookForWatchers(req.Key)
	}
	e.rejectMalformed(req)
	if !tooLarge || e.watched.outcome == stats.Unavailable {
		return
	}
	e.notifyStore(req, e.storeCommand(req), "too_large", 0, 0)
	if req.Verb == protocol.VerbSet || req.Verb == protocol.VerbMS {
		e.notifyLookup(req.Key, e.watched.found == owner.Present)
	}
}
