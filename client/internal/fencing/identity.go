package fencing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
)

// databaseIdentifier is client.DatabaseIdentifier.
type databaseIdentifier interface {
	Identity(ctx context.Context) (string, error)
}

// ErrOtherDatabase is client.ErrOtherDatabase.
var ErrOtherDatabase = errors.New("leasecache: the cluster caches another database")

// instanceIdentifier is a Fencer that can tell its database from a copy with the same Identity.
type instanceIdentifier interface {
	Instance(ctx context.Context) (string, error)
}

// ownership remembers whose values the cluster has.
type ownership struct {
	confirmed atomic.Pointer[conn.Cluster] // the last cluster that caches this client's database
	turn      chan struct{}                // holds a token while a request asks, and guards the rest
	err       error                        // what it found
	at        time.Time                    // when
}

// checkDatabase returns ErrOtherDatabase if the cluster caches another database. The first client stores its identity.
// If the cache loses that, or the answer is unknown, the client goes on.
func (f *Fences) checkDatabase(ctx context.Context, cluster conn.Cluster) error {
	s := &f.ownership
	if known := s.confirmed.Load(); known != nil && *known == cluster {
		return nil
	}
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s.turn }()
	if known := s.confirmed.Load(); known != nil && *known == cluster {
		return nil
	}
	if s.err != nil && time.Since(s.at) < checkEvery {
		return s.err
	}
	before, err := s.err, f.compareDatabase(ctx)
	if ctx.Err() != nil {
		return ctx.Err() // the caller has left, which says nothing about the database
	}
	s.err, s.at = err, time.Now()
	switch {
	case s.err == nil:
		s.confirmed.Store(new(cluster))
	case before == nil:
		f.config.Warnings.Logger().Error("leasecache: this client reads from the database and bypasses the cache", "error", s.err)
	}
	return s.err
}

// identity is a name of the client's database, with the key under which the cluster has it.
type identity struct{ key, own string }

// identities returns those that are known. The next loads and updates report what is wrong with the database.
func (f *Fences) identities(ctx context.Context) (known []identity, complete bool) {
	list := []identity{{key: reserved.DatabaseKey}, {key: reserved.InstanceKey}}
	var questions sync.WaitGroup
	var failed atomic.Bool
	ask := func(id *identity, source func(context.Context) (string, error)) {
		questions.Go(func() {
			own, err := source(scope.WithoutWaiting(ctx))
			if err != nil {
				failed.Store(true)
				return
			}
			id.own = own
		})
	}
	if source, ok := f.config.Fencer.(databaseIdentifier); ok {
		ask(&list[0], source.Identity)
	}
	if source, ok := f.config.Fencer.(instanceIdentifier); ok {
		ask(&list[1], source.Instance)
	}
	questions.Wait()
	return slices.DeleteFunc(list, func(id identity) bool { return id.own == "" }), !failed.Load()
}

// recentIdentities spares a new client its second questions.
func (f *Fences) recentIdentities(ctx context.Context) []identity {
	a := f.installed.last.Load()
	if a != nil && len(a.identities) > 0 && time.Since(a.at) < checkEvery {
		return a.identities
	}
	known, _ := f.identities(ctx)
	return known
}

// compareDatabase compares the identities of the client's database with those that the cluster has. It stores a missing one
// only if no other differs: two databases that had one key each would both bypass the cache.
func (f *Fences) compareDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, f.config.RequestTimeout)
	defer cancel()
	own := f.recentIdentities(ctx)
	peeks := make([]routing.Item, len(own))
	for i, id := range own {
		peeks[i].Request = &protocol.Request{Verb: protocol.VerbLG, Key: []byte(id.key), Peek: true, Echo: wantsValue}
	}
	f.config.Router.DoAll(ctx, routing.ReadLane, peeks, f.config.RequestTimeout, nil)
	var missing []identity
	for i, id := range own {
		switch rep := &peeks[i].Reply; {
		case peeks[i].Err != nil, rep.Code.Failed():
		case rep.Code != protocol.CodeVA:
			missing = append(missing, id)
		case string(rep.Value) != id.own:
			return id.differs(string(rep.Value))
		}
	}
	for _, id := range missing {
		if stored := f.storedIdentity(ctx, id); stored != "" && stored != id.own {
			return id.differs(stored)
		}
	}
	return nil
}

func (id identity) differs(stored string) error {
	return fmt.Errorf("%w, with the identity %s; this client's database has %s. "+
		"Use a cluster for each database, also for a copy. If this database has replaced the other one, run `leasectl flush`, "+
		"which also ends the sessions that are not durable",
		ErrOtherDatabase, stored, id.own)
}

// storedIdentity returns the identity that the cluster has, and stores the own one if there is none. It is empty if the answer is
// unknown.
func (f *Fences) storedIdentity(ctx context.Context, id identity) string {
	const pause = 5 * time.Millisecond
	rep, lease, err := f.read(ctx, id.key, f.config.Lease)
	for err == nil && rep.Code == protocol.CodeWT && nap.Sleep(ctx, pause) == nil { // another client is storing one
		rep, lease, err = f.read(ctx, id.key, f.config.Lease)
	}
	switch {
	case err == nil && rep.Code == protocol.CodeVA:
		return string(rep.Value)
	case err != nil || rep.Code != protocol.CodeLE:
		return ""
	case rep.Doubt && !f.RaiseForRead(ctx, lease):
		f.release(ctx, lease)
		return ""
	}
	_ = f.config.Fill(ctx, lease, id.own, rep.Doubt) // if it is rejected, the next comparison finds what the cluster has
	return id.own
}

// CheckDatabaseAgain makes the next read ask again, if the cluster has another identity than before. The first one may
// have been evicted.
func (f *Fences) CheckDatabaseAgain(ctx context.Context) {
	if f.ownership.confirmed.Load() != nil && f.compareDatabase(ctx) != nil {
		f.ownership.confirmed.Store(nil)
	}
}
