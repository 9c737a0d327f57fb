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
	"github.com/leasecache/leasecache/internal/checksum"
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
	question
	confirmed atomic.Pointer[confirmation] // nil unless the cluster caches this client's database
	refused   atomic.Pointer[refusal]      // nil unless the last comparison has found another database
	owned     confirmation                 // the last one with identities; only for the running attempt
}

// refusal says that the cluster caches another database.
type refusal struct {
	err error
	at  time.Time
}

// confirmation says that a cluster caches the client's database. It holds for one sign, because a new sign may be that of another database.
type confirmation struct {
	cluster    conn.Cluster
	sign       uint64
	identities []identity
	at         time.Time
}

// confirmation returns the confirmation for the present sign, or nil.
func (f *Fences) confirmation() *confirmation {
	if known := f.ownership.confirmed.Load(); known != nil && known.sign == f.history.sign.Load() {
		return known
	}
	return nil
}

// checkDatabase returns the sign that a read may name, or ErrOtherDatabase if the cluster caches another database. The first client
// stores its identity. If the cache loses that, or the answer is unknown, the client goes on.
func (f *Fences) checkDatabase(ctx context.Context, cluster conn.Cluster) (sign uint64, _ error) {
	s := &f.ownership
	for hasAsked := false; ; {
		known, refused := s.confirmed.Load(), s.refused.Load()
		if known != nil && known.cluster == cluster && (hasAsked || known == f.confirmation()) {
			return known.sign, nil
		}
		if refused != nil && (hasAsked || time.Since(refused.at) < checkEvery) {
			return 0, refused.err
		}
		var a *attempt
		a, hasAsked = f.askOwnership(ctx, cluster) // the attempt of another caller may be for an older sign
		select {
		case <-a.done:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		if f.config.Router.Context().Err() != nil {
			return 0, routing.ErrClosed
		}
	}
}

// askOwnership compares the identities in the background, unless that is under way.
func (f *Fences) askOwnership(ctx context.Context, cluster conn.Cluster) (_ *attempt, isNew bool) {
	return f.ownership.begin(f.config.Router, ctx, f.config.RequestTimeout, func(ctx context.Context, _ *attempt) {
		f.confirmDatabase(ctx, cluster)
	})
}

// confirmDatabase compares the identities, and keeps the result.
func (f *Fences) confirmDatabase(ctx context.Context, cluster conn.Cluster) {
	s := &f.ownership
	next := &confirmation{cluster: cluster, sign: f.history.sign.Load()}
	err := f.compareDatabase(ctx, next)
	if f.config.Router.Context().Err() != nil {
		return // Close has cut the comparison short
	}
	next.at = time.Now()
	if err != nil {
		before := s.refused.Swap(&refusal{err, next.at})
		s.confirmed.Store(nil)
		if before == nil {
			f.config.Warnings.Logger().Error("leasecache: this client reads from the database and bypasses the cache", "error", err)
		}
		return
	}
	if len(next.identities) >= len(s.owned.identities) {
		s.owned = *next
	}
	s.confirmed.Store(next)
	s.refused.Store(nil)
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

// recentIdentities returns the identities of the database. It reuses those of a recent answer, which spares a new client its second
// questions.
func (f *Fences) recentIdentities(ctx context.Context) []identity {
	a := f.installed.last.Load()
	if a != nil && len(a.identities) > 0 && time.Since(a.at) < checkEvery {
		return a.identities
	}
	known, _ := f.identities(ctx)
	return known
}

// compareDatabase compares the identities of the client's database with those that the cluster has. It stores a missing one
// only if no other differs: two databases that had one key each would both bypass the cache. It sets the identities of next.
func (f *Fences) compareDatabase(ctx context.Context, next *confirmation) error {
	own := f.recentIdentities(ctx)
	next.identities = own
	peeks := make([]routing.Item, len(own))
	for i, id := range own {
		peeks[i].Request = &protocol.Request{Verb: protocol.VerbLG, Key: []byte(id.key), Peek: true, Echo: wantsValue}
	}
	f.config.Router.DoAll(ctx, routing.ReadLane, peeks, f.config.RequestTimeout, nil)
	var missing []identity
	var replaced uint64 // the checksum of the instance that the database had before
	for i, id := range own {
		switch rep := &peeks[i].Reply; {
		case peeks[i].Err != nil, rep.Code.Failed():
		case rep.Code != protocol.CodeVA:
			missing = append(missing, id)
		case string(rep.Value) == id.own:
		case next.restores(&f.ownership.owned, identity{id.key, string(rep.Value)}):
			missing = append(missing, id)
			replaced = checksum.Of(0, rep.Value)
		default:
			return id.differs(string(rep.Value))
		}
	}
	for _, id := range missing {
		if stored := f.storedIdentity(ctx, id, replaced); stored != "" && stored != id.own {
			return id.differs(stored)
		}
	}
	return nil
}

// restores reports whether a dump of the client's database has replaced it while the client ran, and the cluster still has the
// former instance. The new sign voids the values from before, so the cluster may go on with the new instance.
func (c *confirmation) restores(before *confirmation, stored identity) bool {
	hasNewSign := before.sign != 0 && c.sign != before.sign
	isCopy := c.identities[0].key == reserved.DatabaseKey && slices.Contains(before.identities, c.identities[0])
	return hasNewSign && isCopy && stored.key == reserved.InstanceKey && slices.Contains(before.identities, stored)
}

func (id identity) differs(stored string) error {
	return fmt.Errorf("%w, with the identity %s; this client's database has %s. "+
		"Use a cluster for each database, also for a copy. If this database has replaced the other one, run `leasectl flush`, "+
		"which also ends the sessions that are not durable",
		ErrOtherDatabase, stored, id.own)
}

// storedIdentity returns the identity that the cluster has, and stores the own one if there is none. It first drops a value
// with the checksum replaced, unless that is 0. The result is empty if the answer is unknown.
func (f *Fences) storedIdentity(ctx context.Context, id identity, replaced uint64) string {
	const pause = 5 * time.Millisecond
	rep, lease, err := f.readInstead(ctx, id.key, f.config.Lease, replaced)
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
