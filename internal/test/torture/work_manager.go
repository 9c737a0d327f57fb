package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// The writes of a service that keeps its transaction in the context.
const (
	managedWriter     = "writer with a manager"
	managedAnnounce   = "Announce inside a manager"
	earlyInvalidation = "Invalidate inside a manager"
	uncommittedRead   = "a read of an uncommitted row"
)

type txKey struct{}

// service has the transaction manager of the manual, and a loader that breaks the rules: it uses the transaction in its context.
type service struct {
	*app
	ambient *cache.Cache[int64, []byte] // has no other reader, because an uncommitted row may be in it for a moment
	// troubled means that a request has failed. Update does not tell whether its invalidations after the write were acknowledged.
	troubled atomic.Bool
}

func (r *run) newService() *service {
	c, err := client.New(clientOptions(r.listen[:], r.fence))
	r.must(err)
	r.Cleanup(func() { _ = c.Close() }) // the nodes are killed next
	s := &service{app: r.newApp(c)}
	c.Observe(client.Observer{Request: func(_ context.Context, e client.RequestEvent) {
		if e.Err != nil {
			s.troubled.Store(true)
		}
	}})
	s.ambient = cache.New(c, "ambient", func(ctx context.Context, id int64) ([]byte, error) {
		if ctx.Value(txKey{}) != nil {
			return []byte("an uncommitted row"), nil
		}
		return s.caches[r.managed].Get(ctx, id)
	})
	return s
}

func (s *service) inTx(ctx context.Context, fn func(context.Context) error) error {
	if ctx.Value(txKey{}) != nil {
		return fn(ctx)
	}
	return s.client.Update(ctx, nil, s.run.fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		return fn(context.WithValue(ctx, txKey{}, tx))
	}), client.MayAnnounce())
}

// write increments a row, and calls then in the same transaction. isCalm reports that no request to the cache has failed or was late.
func (s *service) write(row *row, then func(context.Context) error) (written versions, isCalm bool, err error) {
	s.troubled.Store(false)
	began := time.Now()
	err = s.inTx(s.run.ctx, func(ctx context.Context) (err error) {
		if written, err = increment(ctx, ctx.Value(txKey{}).(sqlfence.Conn), []int64{row.id}); err != nil {
			return err
		}
		return s.inTx(ctx, then)
	})
	return written, !s.troubled.Load() && time.Since(began) < time.Second, err
}

// managerWriter writes as the manual says, and with the two mistakes that the client lessens.
func managerWriter(r *run, rng *rand.Rand) func() {
	s := r.newService()
	return func() { pick(rng, s.announce, s.invalidateEarly, s.readUncommitted)(rng) }
}

func (s *service) announce(rng *rand.Rand) {
	r, target := s.run, oneRow(rng, s.run.intent)
	row := target.rows[0]
	written, _, err := s.write(row, func(ctx context.Context) error {
		r.readSome(rng, target.rows)
		return s.caches[row.family].Announce(ctx, row.id)
	})
	if err == nil {
		r.committed(written, managedAnnounce)
	}
	r.countWrite(managedAnnounce, err == nil)
	r.readSome(rng, target.rows)
}

func (s *service) invalidateEarly(rng *rand.Rand) {
	r, row := s.run, pick(rng, s.run.managed.rows...)
	written, isCalm, err := s.write(row, func(ctx context.Context) error {
		defer s.read(row) // fills the old version
		return s.caches[row.family].Invalidate(ctx, row.id)
	})
	if err == nil {
		r.committed(written, earlyInvalidation)
	}
	if err == nil && isCalm {
		row.raise(written[row.id], earlyInvalidation)
	}
	r.countWrite(earlyInvalidation, err == nil && isCalm)
	s.read(row)
}

func (s *service) readUncommitted(rng *rand.Rand) {
	r, target := s.run, oneRow(rng, s.run.managed)
	row := target.rows[0]
	if s.ambient.Invalidate(r.ctx, row.id) != nil { // causes a load, and removes what a troubled write has left
		return
	}
	_, isCalm, err := s.write(row, func(ctx context.Context) error {
		_, _ = s.ambient.Get(ctx, row.id) // only its fill matters
		return errPlanned
	})
	r.recordFailed(target.rows, uncommittedRead, err, isCalm && errors.Is(err, errPlanned))
	if isCalm {
		s.readFrom(s.ambient, managedWriter, row)
	}
}
