package journal

import (
	"github.com/leasecache/leasecache/internal/storage/diskbudget"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(d *DB, commit, last uint64, confirmed confirmation, manifest []byte, b diskbudget.Budget, err error) {
	mutant.New("D15: a gap between tables and logs is not found").In((*Config).Check).Never(commit > last+1)
	mutant.New("D15: a lost end is not found").In((*Config).Check).Never(last < confirmed.commit)
	mutant.New("D15: a hole in the manifest is not found").In((*Config).checkManifest).Never(hasHole(manifest))
	mutant.New("D15: a commit is not noted").In((*DB).Commit).Skip(d.noteCommit)
	mutant.New("D16: a short disk starts no compaction").In((*DB).Budget).Never(b.ShouldShrink)
	mutant.New("D16: a table waits on a full disk").In((*tableFile).retry).Never(isDiskFull(err))
}
