package routing

import "github.com/leasecache/leasecache/protocol"

// LeaseRelease asks for an early reply, because a node takes a void lease for an intent, and would hold the reads behind the
// request. A release has written nothing, so nobody waits for the copies.
func LeaseRelease(key string, token uint64) *protocol.Request {
	return &protocol.Request{Verb: protocol.VerbLA, Key: []byte(key), Token: token, HasToken: true, Echo: protocol.Echo{Early: true}}
}

// FenceReport says that the fence of a key's shard is committed at a token.
func FenceReport(key string, token uint64) *protocol.Request {
	return &protocol.Request{Verb: protocol.VerbLF, Key: []byte(key), Token: token, HasToken: true}
}
