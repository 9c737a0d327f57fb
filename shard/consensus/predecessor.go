package consensus

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/filelock"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// A process that can prove that its predecessor serves no more ends that session at once.
//
// Each process writes its life into the file LOCK, with the identity of that file. It holds the lock for as long as it
// serves, and meanwhile no other file has that identity. So a process that locks a file with the same identity knows that
// this life is over. The lock alone proves nothing:
//
//	1 P serves. 2 Q locks a copy of the directory. 3 Q ends the session of P, and both serve.

// rememberedLives is for processes that crash before they have ended the former session.
const rememberedLives = 8

// signLock writes the life of this process, which is its id, into the lock file before the process registers a session. It returns
// the lives of the earlier processes that held this lock, and so have ended. It ignores errors, because without a line the next
// process only waits for the former session to expire.
func signLock(lock *filelock.File, life uint64) (ended []uint64) {
	const format = "%d %s .\n" // the full stop shows that the line is whole
	here := lock.Identity()
	if here == "" {
		return nil
	}
	text, _ := io.ReadAll(io.NewSectionReader(lock, 0, 4096))
	lines := fmt.Sprintf(format, life, here)
	for line := range strings.Lines(string(text)) {
		var former uint64
		var there string
		_, err := fmt.Sscanf(line, format, &former, &there)
		if err == nil && there == here && len(ended) < rememberedLives {
			ended = append(ended, former)
			lines += line
		}
	}
	if lock.Truncate(0) == nil {
		_, _ = lock.WriteAt([]byte(lines), 0)
	}
	return ended
}

// endPredecessors returns the entries that end the sessions of former processes. Their notes become doubts, as after any crash.
// It waits until their copies are over:
//
//	1 P grants a lease for copies, and dies. 2 Q acknowledges a write. 3 The client reads its copy.
func (a *agent) endPredecessors(st *control.State) (entries []control.Entry) {
	alone := len(st.Members) == 1 // no other node could take a copy of the directory for this one
	for id, s := range st.Sessions {
		if s.Node != a.n.id.Node || s.Life == a.n.life || id == a.n.resumed.Session {
			continue
		}
		// Unless the session is known to have ended, its process may still run on a copy of this directory.
		hasEnded := alone || slices.Contains(a.endedLives, s.Life) || id == a.n.recovery.Journal.Saved
		if a.n.loadedShards(st, id) > 0 && (a.session == 0 || st.HasDurable()) { // without a session, st may be old
			entries = append(entries, a.claim(st, id, hasEnded)...)
			continue
		}
		if !hasEnded {
			continue
		}
		a.resuming = true
		switch {
		case time.Since(a.n.locked) < shard.NearWait:
		case alone:
			entries = append(entries, control.Release{Node: s.Node, Session: id, ByLock: true})
		case a.session != 0: // so the leader can give the shards back to this node
			entries = append(entries, control.Expire{Session: id, Seq: s.Seq})
		}
	}
	return entries
}

// claim returns the entry that takes over a session with its journal, once that session is over. After a boot the lock proves
// nothing. But no renewal of a former session counts since this process has registered, so it can wait as a leader does.
func (a *agent) claim(st *control.State, id shard.Session, hasEnded bool) []control.Entry {
	isOver := hasEnded && time.Since(a.n.locked) >= shard.NearWait || time.Since(a.registered) > st.Sessions[id].Wait
	if a.session == 0 || !isOver {
		return nil
	}
	if resume := a.resumeDurable(st, id); resume != nil {
		return []control.Entry{resume}
	}
	return nil
}
