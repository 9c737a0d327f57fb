package command

import (
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// stage copies the next part of a request's large value into the store, and reports whether there is
// more to copy. Other connections get their turn in between.
func (e *executor) stage(req *protocol.Request) (more bool) {
	if req.Verb == protocol.VerbAppend || req.Verb == protocol.VerbPrepend {
		return false // the value that they store is another one
	}
	if e.staged == nil {
		e.staged, e.stagedFor = new(memory.Staged), shard.Hash(req.Key)
	}
	e.staged.Value = req.Body // which may be in another buffer now
	return e.owner.Stage(e.at.Now, e.stagedFor, e.staged)
}

// unstage removes what is left of a staged value after its request.
func (e *executor) unstage() {
	if e.staged != nil {
		e.owner.Unstage(e.stagedFor, e.staged)
		e.staged = nil
	}
}
