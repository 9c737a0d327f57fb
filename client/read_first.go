package client

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

// firstRead is the first request of Get, which is all that a plain hit needs.
type firstRead struct {
	routing.FirstAttempt
	peek bool // see fencing.Fences.AdmitRead

	// A plain hit.
	hit   bool
	data  []byte
	flags uint32
}

// do sends the request, and waits for the reply.
func (f *firstRead) do(ctx context.Context, p *readPath, key string, o *getOptions) {
	f.prepare(ctx, p, key, o)
	rep := f.Send(ctx, key, p.lateLease)
	f.hit = rep != nil && plainHit(rep) && !rep.Won
	if f.hit {
		f.data, f.flags = rep.Value, rep.Flags
		f.Accept(ctx)
	}
}

func (f *firstRead) prepare(ctx context.Context, p *readPath, key string, o *getOptions) {
	r := p.firstRequest(key, o)
	defer r.Release()
	f.Prepare(ctx, p.router, &r.Request)
	f.peek = r.Peek
}

// firstRequest returns the lg for a key, which the caller must release.
func (p *readPath) firstRequest(key string, o *getOptions) *conn.Scratch {
	r := conn.NewScratch()
	r.Request = protocol.Request{}
	r.Key = append(r.Room[:0], key...)
	read := o.read(p.o.Fencer != nil)
	p.setRead(&r.Request, &read, flagsValue)
	return r
}

// result returns what leaseRead would.
func (f *firstRead) result(ctx context.Context, p *readPath, key string, o *getOptions, sent time.Time) (LeaseResult, error) {
	if f.hit {
		return LeaseResult{Status: Hit, Value: f.data, Flags: f.flags}, nil
	}
	r := p.firstRequest(key, o)
	defer r.Release()
	r.Peek = f.peek
	rep, on, err := f.Resume(ctx, &r.Request, p.lateLease)
	if err != nil {
		return LeaseResult{}, err
	}
	return leaseResult(on, key, &rep, sent)
}
