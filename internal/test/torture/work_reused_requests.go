package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/leasecache/leasecache/client/cache"
)

const (
	reusedRequests = "reused requests"
	leftRequests   = "requests that timed out, and were reused"
	// requestRows is how many rows the requests read. They are few, so that a wrong value is read again.
	requestRows = 8
)

// request is the memory that a framework gives to one request after the other.
type request struct {
	tenant atomic.Pointer[family]
	number [1]byte // of a row in its family
}

type requestKey struct{}

func (q *request) serve(tenant *family, number int) {
	q.tenant.Store(tenant)
	q.number[0] = strconv.Itoa(number)[0]
}

// parameter returns a string that changes with the next request, as those of Fiber do.
func (q *request) parameter() string { return unsafe.String(&q.number[0], len(q.number)) }

// requestReuser lets a crowd read one key, while most of its callers time out, and their memory serves other requests. Two families
// stand for two tenants. The loader takes the tenant from the context, as the hook of a pool may.
func requestReuser(r *run, rng *rand.Rand) func() {
	const loadTime = 10 * time.Millisecond
	a := r.apps[0]
	load := func(ctx context.Context, tenant func() *family, parameter string) ([]byte, error) {
		time.Sleep(loadTime)
		number, err := strconv.Atoi(parameter)
		if err != nil {
			return nil, err
		}
		return a.caches[tenant()].Get(ctx, tenant().rows[number].id)
	}
	ofTenants := cache.New(a.client, "oftenant", func(ctx context.Context, parameter string) ([]byte, error) {
		return load(ctx, ctx.Value(requestKey{}).(*request).tenant.Load, parameter)
	})
	common := cache.New(a.client, "common", func(ctx context.Context, parameter string) ([]byte, error) {
		return load(ctx, func() *family { return r.intent }, parameter)
	})
	return func() {
		tenant, other, number := r.intent, r.lease, rng.IntN(requestRows)
		from := pick(rng, common, ofTenants.Tenant(tenant.name))
		if rng.IntN(2) == 0 {
			_ = from.Invalidate(r.ctx, strconv.Itoa(number)) // it only causes a load
		}
		var callers sync.WaitGroup
		defer callers.Wait()
		for _, limit := range []time.Duration{time.Minute, loadTime / 2, loadTime / 2, loadTime, loadTime} {
			callers.Go(func() {
				q := new(request)
				q.serve(tenant, number)
				ctx, cancel := context.WithTimeout(context.WithValue(r.ctx, requestKey{}, q), limit)
				defer cancel()
				read := beginRead(tenant.rows[number])
				value, err := from.Get(ctx, q.parameter())
				q.serve(other, (number+1)%requestRows)
				if err == nil {
					r.figures.add("reads by: "+reusedRequests, 1)
					r.check(read, value, reusedRequests)
				} else if errors.Is(err, context.DeadlineExceeded) {
					r.figures.add(leftRequests, 1)
				}
			})
		}
	}
}
