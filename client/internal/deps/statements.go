package deps

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/internal/executable"
)

// The key of a typed cache lacks the statements of a loader of sqlcache, and they are known only once it has run:
//
//	1: a release adds a condition to a statement. 2: it gets the values of the release before.
//
// So a value names its build and its statements in a part, and counts if either of them is the reader's own. The build keeps the
// hits of a new instance, and the statements keep those of another release or program. A value without that part counts too.
//
// In stored values, this part has the same form as the part that names a database session, so readers do not look it up as a key.

const (
	buildSeparator = "#"
	// maxStatements limits the memory for a loader that makes its statements at run time.
	maxStatements = 1024
)

// Build returns the name of this program's build. The first call reads the executable.
var Build = sync.OnceValue(func() string { return fmt.Sprintf("%.8x", executable.Digest()) })

// AddStatements records a digest of all statements of a load, together with the program's build.
func (r *Recorder) AddStatements(digest string) { r.AddSession(Build() + buildSeparator + digest) }

// ranStatements has the digests that the values of a Source have had.
type ranStatements struct {
	digests sync.Map
	count   atomic.Int64
}

// learn remembers the digest of statements that a part names. It returns false if a part is a real session.
func (s *ranStatements) learn(session string) bool {
	_, digest, ok := strings.Cut(session, buildSeparator)
	if ok {
		s.add(digest)
	}
	return ok
}

func (s *ranStatements) add(digest string) {
	if _, isKnown := s.digests.Load(digest); !isKnown && s.count.Load() < maxStatements {
		s.digests.Store(strings.Clone(digest), nil)
		s.count.Add(1)
	}
}

// lack reports whether a value with this build and digest may be from other statements. It learns those of its own build.
func (s *ranStatements) lack(build, digest string) bool {
	if build == Build() {
		s.add(digest)
		return false
	}
	_, hasRun := s.digests.Load(digest)
	return !hasRun
}

// KnownStatements grows whenever the source learns a digest. A value that it has taken for another release's may then be its own.
func (s *Source) KnownStatements() int64 { return s.statements.count.Load() }
