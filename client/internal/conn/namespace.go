package conn

import (
	"fmt"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// Namespace is Options.Namespace. The prefix is added where a request is encoded, and where a shard is
// computed. Everything else in the client, and everything that the caller sees, has the key without it. No
// reply has a key.
type Namespace string

// maxNamespace leaves room in a tag, which has at most protocol.MaxTag bytes.
const maxNamespace = protocol.MaxTag / 2

// Check returns an error if keys and tags cannot have the prefix.
func (ns Namespace) Check() error {
	if ns == "" {
		return nil
	}
	_, err := protocol.AppendRequest(nil, &protocol.Request{Verb: protocol.VerbLT, Key: []byte(ns)})
	if err != nil || len(ns) > maxNamespace {
		return fmt.Errorf("%w: Namespace %q must have 1 to %d bytes, without spaces or control characters", ErrInvalid, string(ns), maxNamespace)
	}
	return nil
}

// qualify puts the prefix before the key and the tags of a request. It appends the new key to room.
func (ns Namespace) qualify(r *protocol.Request, room []byte) {
	if r.Verb == protocol.VerbLM || r.Verb == protocol.VerbLN {
		return
	}
	if len(r.Key) > 0 && !reserved.NamesDatabase(string(r.Key)) { // an empty key stays an error
		r.Key = append(append(room, ns...), r.Key...)
	}
	tags := make([][]byte, len(r.Tags))
	for i, tag := range r.Tags {
		if len(tag) > 0 {
			tags[i] = append([]byte(ns), tag...)
		}
	}
	r.Tags = tags
}

// Shard returns the shard of a key among count shards.
func (ns Namespace) Shard(key []byte, count uint32) uint32 {
	return uint32(shard.OfHash(ns.Hash(key), count))
}

// Hash returns shard.Hash of a key as the nodes see it.
func (ns Namespace) Hash(key []byte) uint64 {
	if ns == "" || reserved.NamesDatabase(string(key)) {
		return shard.Hash(key)
	}
	var room [protocol.MaxKey]byte
	whole := append(room[:0], ns...)
	return shard.Hash(append(whole, key...))
}
