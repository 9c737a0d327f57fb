// Package hook connects package client with the typed caches and the fences, where programs need no API.
package hook

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/warning"
)

// Client is what package cache needs of a client beyond its API.
type Client interface {
	// PeekAll is Peek for many keys at once. It sets their outcomes.
	PeekAll(ctx context.Context, list []Peek)
	// ReadMarkers sets their outcomes.
	ReadMarkers(ctx context.Context, list []Marker)
	Namespace() string
	// Patience returns how long a read with ctx may wait for another reader of a key.
	Patience(ctx context.Context, key string) time.Duration
	// Uncacheable reports whether the last load of a key gave a value that cannot be cached.
	Uncacheable(key string) bool
	// SharesKeys reports whether another client has the same cluster and namespace.
	SharesKeys(other Client) bool
	// RequireRule lets the keys of a kind, as it is spelled in them, be filled only if a rule of a follower covers them.
	RequireRule(kind string)
	Warnings() *warning.Log
	Near() *Near
	Databases() *Databases
	CountCopyHit(ctx context.Context, kind string)
	// KeyResolver returns the client's only one. It calls create if there is none yet.
	KeyResolver(create func(Client) KeyResolver) KeyResolver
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

// Peek is a look at a key, and what the cache has for it.
type Peek struct {
	Key          string
	OnlyIdentity bool // no Version, Flags and Data are wanted

	Identity   Identity // of a Hit; zero if its node is too old to tell
	Known      bool     // false if the key is being written, is in doubt, or cannot be read
	Hit        bool
	Refreshing bool
	Version    uint64
	Flags      uint32
	Data       []byte
}

// Identity names a stored value. Two hits of a key with the same Identity have the same bytes and flags.
type Identity struct {
	Cluster string // another one has the same tokens again
	Token   uint64
}

// Along are peeks that a read sends together with its first request.
type Along struct {
	Peeks []Peek
	Done  bool // that request was a hit, and the peeks have their outcomes
}

// KeyResolver knows the typed caches of a client, and so all the keys and tags that a name in an update stands for.
type KeyResolver interface {
	// Update returns the context, keys and tags of an update, for its given keys and the arguments of WithName.
	Update(ctx context.Context, given []string, names []Name) (_ context.Context, keys, tags []string, err error)
	// Announce returns the keys for an announcement in that update.
	Announce(ctx context.Context, given []string) ([]string, error)
}

// Handle is embedded in client.Client, through an unexported alias. Its method is private to this package, so the API gains no name.
// GetOptions and UpdateOptions are embedded in the options of a read and of an update in the same way.
type Handle struct{ c Client }

// NewHandle returns the Handle of a client.
func NewHandle(c Client) Handle { return Handle{c} }

func (h *Handle) client() Client { return h.c }

// Of returns the Client of a *client.Client.
func Of(c interface{ client() Client }) Client { return c.client() }

// GetOptions is what package cache adds to a read.
type GetOptions struct {
	grant *Grant
	along *Along
}

func (o *GetOptions) get() *GetOptions { return o }

// WithGrant returns a client.GetOption that asks for a near copy.
func WithGrant[Option ~func(P), P interface{ get() *GetOptions }](g *Grant) Option {
	return func(o P) { o.get().grant = g }
}

// GrantOf returns the argument of WithGrant, or nil.
func GrantOf(o GetOptions) *Grant { return o.grant }

// WithAlong returns a client.GetOption that saves the peeks a round trip of their own. It excludes WithGrant.
func WithAlong[Option ~func(P), P interface{ get() *GetOptions }](a *Along) Option {
	return func(o P) { o.get().along = a }
}

// AlongOf returns the argument of WithAlong, or nil.
func AlongOf(o GetOptions) *Along { return o.along }

// UpdateOptions is what package cache adds to an update.
type UpdateOptions struct{ names *Names }

func (o *UpdateOptions) update() *UpdateOptions { return o }

// Names are the arguments of WithName in one update.
type Names struct {
	All    []Name
	Create func(Client) KeyResolver
}

// Name is what a writer says of the values of one typed cache. Only the KeyResolver looks into it.
type Name any

// WithName returns a client.UpdateOption that passes a name to the KeyResolver, which create makes if there is none.
func WithName[Option ~func(P), P interface{ update() *UpdateOptions }](name Name, create func(Client) KeyResolver) Option {
	return func(p P) {
		o := p.update()
		if o.names == nil {
			o.names = &Names{Create: create}
		}
		o.names.All = append(o.names.All, name)
	}
}

// NamesOf returns the arguments of WithName, or nil.
func NamesOf(o UpdateOptions) *Names { return o.names }
