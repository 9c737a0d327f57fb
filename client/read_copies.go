package client

import (
	"context"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
)

// The steps of reads that concern copies in this process. Package local keeps those.

// offerCopy takes a reader that is done, and passes the right to keep its hit to the caller.
func (k *call) offerCopy(r *reader) {
	if r.event.Result != ReadHit {
		return
	}
	granted := local.NewCopy(&r.verdict, r.claim, r.reply.Version)
	if granted == nil {
		return
	}
	read := k.o.typed
	if read.Copies == nil {
		read.Copies = make(map[string]*local.Copy)
	}
	read.Copies[r.key] = granted
}

// CopyCounter implements hook.Reads.
func (p *readPath) CopyCounter(kind *deps.Kind, payoff *admission.Kind) hook.CopyCounter {
	p.wantsCopies.Store(true)
	counts := p.stats.kinds.of(kind.Name)
	return func(ctx context.Context, hit *local.Copy) func(*hook.Read) {
		counts.copyHits.add()
		p.reportSoon(counts)
		if kind.HasQueries() {
			payoff.NoteHit(hit.Key)
		}
		list := p.observers.Load()
		if list == nil {
			return nil
		}
		list.read(ctx, ReadEvent{Result: ReadCopy, Kind: kind.Name, Keys: 1})
		f := p.sampler(ctx, hit.Key)
		if f == nil {
			return nil
		}
		return func(read *hook.Read) {
			f.offer(sampledHit{ctx: ctx, key: hit.Key, load: laterLoader(nil, read), copy: hit, source: read.Source})
		}
	}
}

func (p *readPath) AwaitCopies(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.o.RequestTimeout)
	defer cancel()
	p.router.AwaitSeats(ctx)
}

func (p *readPath) keepsCopies() bool { return p.wantsCopies.Load() && p.o.NearBytes > 0 }
