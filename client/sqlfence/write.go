package sqlfence

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/scope"
)

// Write returns a write function for Update, of a cache or of the client, that
// begins a transaction, checks the fence, calls fn and commits:
//
//	err := products.Update(ctx, id, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
//		return queries.New(tx).SetPrice(ctx, id, price)
//	}))
//
// If fn returns an error or panics, the transaction is rolled back. fn may run more than once, each time in a new
// transaction: Update retries after a deadlock, a serialization failure or a rejection by the fence. ctx ends before
// the intents expire; pass it to all statements. [Fence.InTx] lists the errors.
func (f *Fence) Write(fn func(ctx context.Context, tx Conn) error) client.WriteFunc {
	write := f.writeFunc(func(ctx context.Context, in client.Intents) error {
		return f.d.inTx(ctx, in, func(tx Conn) error { return fn(ctx, tx) })
	})
	if f.writer == nil {
		return write
	}
	return func(ctx context.Context, in client.Intents) error {
		came := time.Now()
		select {
		case f.writer <- struct{}{}:
			defer func() { <-f.writer }()
		case <-ctx.Done(): // write reports that
		}
		scope.Of(ctx).NoteFenceWait(time.Since(came))
		return write(ctx, in)
	}
}
