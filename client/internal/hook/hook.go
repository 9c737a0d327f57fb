// Package hook connects package client with the typed caches and the fences, where programs need no API.
package hook

import (
	"context"
	"sync/atomic"
	"time"
)

// Client is what package cache needs of a client beyond its API.
type Client interface {
	// PeekAll is Peek for many keys at once.
	PeekAll(ctx context.Context, keys []string) []Peeked
	// Patience returns how long a read with ctx may wait for another reader of a key.
	Patience(ctx context.Context, key string) time.Duration
	// Uncacheable reports whether the last load of a key gave a value that cannot be cached.
	Uncacheable(key string) bool
	// SharesKeys reports whether another client has the same cluster and namespace.
	SharesKeys(other Client) bool
	// RequireRule lets the keys of a kind, as it is spelled in them, be filled only if a rule of a follower covers them.
	RequireRule(kind string)
	Near() *Near
	CountCopyHit(ctx context.Context, kind string)
	// Speller returns the client's only one. It calls create if there is none yet.
	Speller(create func(client any) Speller) Speller
}

// Near is what the near copies of a client's caches share.
type Near struct {
	Free       atomic.Int64  // bytes
	Generation atomic.Uint64 // a copy is void if this has changed since before its request
}

// Grant is the outcome of a request for a near copy.
type Grant struct {
	End     time.Time // zero if there is none
	Refused func()    // is called as soon as that is known
}

// Peeked is what the cache has for a key.
type Peeked struct {
	Known      bool // false if the key is being written, is in doubt, or cannot be read
	Hit        bool
	Refreshing bool
	Version    uint64
	Flags      uint32
	Data       []byte
}

// Speller knows the typed caches of a client, and so all the keys and tags that a name in an update stands for.
type Speller interface {
	// Update returns the context, keys and tags of an update, for its given keys and the arguments of WithName.
	Update(ctx context.Context, given []string, names []any) (_ context.Context, keys, tags []string, err error)
	// Announce returns the keys for an announcement in that update.
	Announce(ctx context.Context, given []string) ([]string, error)
}

// Package client sets these.
var (
	// Of returns the Client of a *client.Client.
	Of func(client any) Client
	// WithGrant returns a client.GetOption that asks for a near copy.
	WithGrant func(*Grant) any
	// WithName returns a client.UpdateOption that passes a name to the Speller, which create makes if there is none.
	WithName func(name any, create func(client any) Speller) any
)
