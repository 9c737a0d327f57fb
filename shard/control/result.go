package control

import (
	"fmt"

	"github.com/leasecache/leasecache/shard"
)

// Code says whether an entry took effect.
type Code uint8

const (
	OK       Code = iota
	Stale         // what it was decided on has changed
	NotFound      // it names something that does not exist
	Refused       // it is not allowed
)

func (c Code) String() string {
	switch c {
	case OK:
		return "done"
	case Stale:
		return "out of date"
	case NotFound:
		return "not there"
	case Refused:
		return "refused"
	}
	return fmt.Sprintf("code %d", uint8(c))
}

// Result is the result of an entry. Code is for the whole entry; an entry with several items is
// OK as a whole and has a Code for each.
type Result struct {
	Code    Code
	Items   []Code
	Epoch   shard.Epoch // of the shard, after Raise, Moved and Cancel
	Changed []shard.ID  // shards with a new owner, epoch, transfer or replica
}
