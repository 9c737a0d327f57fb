package deps

import (
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// The key of a typed cache lacks the role, search path and time zone of its loader's queries. So the value names that session
// as a part, and counts only for a loader that has it too:
//
//	1: a program fills a key. 2: another has that kind, and a role that may not read the table. 3: it gets a hit.

// AddSession records the Database.Session with which a statement runs, as a part of the value.
func (r *Recorder) AddSession(session string) {
	r.addAll(parts.List{reserved.SessionPrefix + session: {}})
}

// learnSessions remembers the sessions and statements among the parts of a load, so that later hits can be compared with them.
func (s *Source) learnSessions(all parts.List) {
	for key := range all {
		if session, isSession := strings.CutPrefix(key, reserved.SessionPrefix); isSession && !s.statements.learn(session) {
			s.sessions.LoadOrStore(session, nil)
		}
	}
}

// judgeSession gives a hit a verdict if the loader may have another session or other statements. A loader that has not run yet has the
// session of the client's databases.
func (s *Source) judgeSession(h *Hit, session string) {
	if build, digest, namesStatements := strings.Cut(session, buildSeparator); namesStatements {
		if s.statements.lack(build, digest) {
			h.Reject(Format)
			h.IsOfOtherRelease = !s.refusesFirst()
		}
		return
	}
	if _, has := s.sessions.Load(session); has {
		return
	}
	if common := s.checker.databases.commonSession(); common != session {
		h.Reject(Format)
		h.IsOfOtherRelease = common != "" || s.database.Load() != nil
	} else if s.refusesFirst() {
		h.Reject(Format)
	}
}

// refusesFirst reports whether this is the one hit that the client rejects, in order to run the kind's loader once. A client replaces
// one value of each kind, which shows the loader's statements, and a database that the loader opens only then.
func (s *Source) refusesFirst() bool { return !s.HasQueries() && !s.hasRefusedOne.Swap(true) }

// SharesLoads reports whether the readers of two loaders may get each other's results. A nil Source has no cached queries.
func (s *Source) SharesLoads(other *Source) bool {
	if s == other || s == nil || other == nil {
		return true
	}
	all := &s.checker.databases
	return len(all.list()) < 2 || all.commonSession() != ""
}

// commonSession returns the session that all databases of the client are known to have, or "".
func (d *databases) commonSession() string {
	all := d.list()
	if len(all) == 0 {
		return ""
	}
	first := all[0].Session()
	if slices.ContainsFunc(all[1:], func(db Database) bool { return db.Session() != first }) {
		return ""
	}
	return first
}
